using System.IO.Pipelines;
using Coreutil.Etcd.Server.Handlers;
using Coreutil.Tests.Etcd.Server.Consensus;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Server.Http;

public sealed class WatchHandlerTests
{
    [Fact]
    public async Task A_client_that_does_not_read_its_large_event_does_not_delay_the_stop()
    {
        await using var member = await LoopMember.StartAsync(members: 1);
        var written = await member.Propose(LoopMember.Set("/k", new string('v', 1_000_000))).Soon();
        using var draining = new CancellationTokenSource();
        var client = new Pipe();
        var context = new DefaultHttpContext { Response = { Body = client.Writer.AsStream() } };
        var watch = new WatchHandler(maximumWatches: 1, member.Loop, member.Watchers, member.Metrics, draining.Token)
            .RunAsync(context, new KeysRequest.Watch("/k", IsRecursive: false, IsStream: false, written.Outcome.Index), () => new(true));
        await client.Reader.ReadAsync(TestContext.Current.CancellationToken).Soon();
        Assert.False(watch.IsCompleted);
        Assert.Equal(1, member.Watchers.Count);

        await draining.CancelAsync();

        await watch.Soon();
    }
}
