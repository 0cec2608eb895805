using System.IO.Pipelines;
using Coreutil.Etcd.Server.Api.V2;
using Coreutil.Tests.Etcd.Server.Consensus;
using Coreutil.Tests.Etcd.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Server.Api.V2;

public sealed class WatchHandlerTests
{
    // A password check or a busy pool can put much time between the first check of the rights and the start of the watch.
    [Fact]
    public async Task A_right_that_ended_before_the_watch_began_gives_no_event()
    {
        await using var member = await LoopMember.StartAsync(members: 1);
        var written = await member.Propose(LoopMember.Set("/k", "secret")).Soon();
        using var body = new MemoryStream();
        var context = new DefaultHttpContext { Response = { Body = body } };

        await new WatchHandler(maximumWatches: 1, member.Replicated, member.Watchers, member.Metrics, CancellationToken.None)
            .RunAsync(context, new KeysRequest.Watch("/k", IsRecursive: false, IsStream: false, written.Outcome.Index), mayWatch: () => new(false)).Soon();

        Assert.Equal(0, body.Length);
    }

    [Fact]
    public async Task A_client_that_does_not_read_its_large_event_does_not_delay_the_stop()
    {
        await using var member = await LoopMember.StartAsync(members: 1);
        var written = await member.Propose(LoopMember.Set("/k", new string('v', 1_000_000))).Soon();
        using var draining = new CancellationTokenSource();
        var client = new Pipe();
        var request = new AbortableRequest();
        var context = request.Context;
        context.Response.Body = client.Writer.AsStream();
        var watch = new WatchHandler(maximumWatches: 1, member.Replicated, member.Watchers, member.Metrics, draining.Token)
            .RunAsync(context, new KeysRequest.Watch("/k", IsRecursive: false, IsStream: false, written.Outcome.Index), () => new(true));
        await client.Reader.ReadAsync(TestContext.Current.CancellationToken).Soon();
        Assert.False(watch.IsCompleted);
        Assert.Equal(1, member.Watchers.Count);

        await draining.CancelAsync();

        await watch.Soon();
        Assert.True(request.IsAborted, "a part of the event looks like a complete answer");
    }
}
