using Coreutil.Proxy.Control;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// docs/reference/metrics.md. The alerts of routes rest on these figures.
public sealed class IngressMetricsTests : IAsyncDisposable
{
    private readonly ProxyBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task The_totals_count_only_5xx_as_errors_and_outlast_a_table()
    {
        var statuses = new Queue<int>([200, 404, 404, 500]);
        string instance = await _bench.ServeAsync(http =>
        {
            http.Response.StatusCode = statuses.Dequeue();
            return Task.CompletedTask;
        });
        await _bench.StartAsync(TableOf(instance));
        while (statuses.Count > 0)
        {
            await _bench.GetAsync("/");
        }

        var served = Assert.Single((await _bench.AskAsync(new(WithTotals: true)))!.Totals);
        var down = Assert.Single((await _bench.AskAsync(new(TableOf(), WithTotals: true)))!.Totals);

        Assert.Equal(("127.0.0.1", 4, 1, true), (served.Route, served.Requests, served.Errors, served.HasInstance));
        Assert.Equal(served with { HasInstance = false, Visits = down.Visits, Endpoints = down.Endpoints }, down);
    }

    [Fact]
    public async Task A_redirect_does_not_look_like_a_route_without_instances()
    {
        var route = new ProxyRoute("a.test", "", AllowsHttp: true, []);
        await _bench.StartAsync(new([route, route with { Host = "www.a.test", RedirectsTo = "a.test" }], []));

        string[] lines = (await _bench.AskAsync(new(WithMetrics: true)))!.Metrics!.Split('\n');

        string gauge = Assert.Single(lines, line => line.StartsWith("fleet_ingress_endpoints", StringComparison.Ordinal));
        Assert.Equal("fleet_ingress_endpoints{route=\"a.test\"} 0", gauge);
    }

    [Fact]
    public async Task A_visitor_who_leaves_is_no_error_of_the_route()
    {
        var arrived = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        string instance = await _bench.ServeAsync(http =>
        {
            arrived.SetResult();
            return Task.Delay(Timeout.Infinite, http.RequestAborted);
        });
        await _bench.StartAsync(TableOf(instance) with { LogsRequests = true });

        await using (await ConnectAsync(_bench.Http, RawBench.RequestOf("GET", "/")))
        {
            await arrived.Task.Soon();
        }

        await Eventually.IsTrueAsync(() => _bench.Log.Any(line => line.Contains(" 499 ", StringComparison.Ordinal)), "no 499 is logged");
        Assert.True((await _bench.AskAsync(new(WithTotals: true)))!.Totals is [{ Requests: 1, Errors: 0 }]);
    }
}
