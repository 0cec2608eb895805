using Coreutil.Fleet.Ingress.Proxies;
using Coreutil.Proxy.Control;
using Coreutil.Tests.Proxy;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Routing;

// docs/reference/ingress.md, "Readiness", against a real proxy.
public sealed class IngressClientTests : IAsyncDisposable
{
    private readonly ProxyBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [InlineData("m2", null, true)]
    [InlineData("m3", null, false)]
    [InlineData(null, null, false)]
    [InlineData("m2", "Cut off.", false)]
    public async Task Only_the_right_machine_with_the_registry_counts_as_ready(string? markOf, string? obstacle, bool isReady)
    {
        string? mark = markOf is null ? null : IngressClient.MarkOf(markOf);
        await _bench.StartAsync(new ProxyTable([], []) { Mark = mark, Obstacle = obstacle });

        Assert.Equal((false, isReady), await AskAsync("127.0.0.1", _bench.Http));
    }

    [Fact]
    public async Task A_machine_that_refuses_the_connection_is_not_silent() =>
        Assert.Equal((false, false), await AskAsync("127.0.0.1", FreePorts.Next()));

    [Fact]
    public async Task A_machine_without_an_answer_at_its_address_is_asked_at_its_other_ones()
    {
        await _bench.StartAsync(new ProxyTable([], []) { Mark = IngressClient.MarkOf("m2") });

        Assert.Equal((true, true), await AskAsync("no address", _bench.Http, "no address either", "127.0.0.1"));
    }

    private static async Task<(bool IsSilent, bool IsReady)> AskAsync(string address, int port, params string[] others)
    {
        var machine = Fleets.Machine("m2") with { PublicIp = address, Ingress = new(port, 443, HasAcme: false) { Addresses = others } };
        var answer = await IngressClient.AskAsync(machine, Eventually.Timeout, ProxyBench.Cancel);
        return (answer.IsSilent, answer.IsReady);
    }
}
