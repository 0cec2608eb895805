using System.IO.Pipelines;
using System.Text;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;
using Coreutil.Etcd.Rpc;

namespace Coreutil.Tests.Etcd.Client.V3;

// A watch through the JSON gateway.
public sealed class JsonStreamTests
{
    private readonly Pipe _network = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_message_may_arrive_in_parts()
    {
        await SendAsync("""{"result":{"created":true,"header":{"revi""");
        var opening = OpenAsync();

        await SendAsync("sion\":\"7\"}}}\n");

        using var watch = await opening;
        Assert.Equal(7UL, watch.Begun);
    }

    [Theory]
    [InlineData("""{"error":{"message":"no leader"}}""", typeof(EtcdUnavailableException))]
    [InlineData("""{"result":""", typeof(EtcdUnavailableException))]
    [InlineData("{}", typeof(EtcdProtocolException))]
    [InlineData("[]", typeof(EtcdProtocolException))]
    public async Task A_line_that_confirms_nothing_opens_no_watch(string line, Type failure)
    {
        await SendAsync($"{line}\n");

        await Assert.ThrowsAsync(failure, OpenAsync);
    }

    private async Task SendAsync(string text) => await _network.Writer.WriteAsync(Encoding.UTF8.GetBytes(text), Cancel);

    private Task<GatewayWatch> OpenAsync()
    {
        var stream = new JsonStream(_network.Reader.AsStream());
        return GatewayWatch.OpenAsync(stream, stop => stream.ReadAsync(WatchResponse.Parser, stop), Cancel).Soon();
    }
}
