using Coreutil.Proxy.Control;
using Microsoft.AspNetCore.Http;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// docs/guides/maintenance.md
public sealed class IngressMaintenanceTests : IAsyncDisposable
{
    private const string Page = "<!DOCTYPE html><h1>Gleich zurück</h1>";
    private readonly ProxyBench _bench = new();
    private readonly TaskCompletionSource _arrived = new();
    private readonly TaskCompletionSource _released = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task A_closed_route_answers_503_itself_counts_no_error_and_opens_again()
    {
        string instance = await _bench.ServeAsync(http => http.Response.WriteAsync("served"));
        await _bench.StartAsync(Closed(instance));

        Assert.Matches("(?s)^HTTP/1.1 503 .*Retry-After: 60\r\n.*closed for maintenance", await _bench.GetAsync("/"));
        Assert.Equal(0, Assert.Single((await _bench.AskAsync(new(WithTotals: true)))!.Totals).Errors);

        Assert.Empty((await _bench.AskAsync(new(TableOf(instance))))!.InMaintenance);
        Assert.Contains("served", await _bench.GetAsync("/"), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, 60)]
    [InlineData(false, 10)]
    public async Task One_page_serves_a_maintenance_and_an_outage(bool isInMaintenance, int seconds)
    {
        var route = TableOf().Routes[0] with { IsInMaintenance = isInMaintenance, ErrorPage = "sorry" };
        await _bench.StartAsync(new([route], []) { ErrorPages = new() { ["sorry"] = Page } });
        using var client = _bench.NewClient(1);

        using var response = await client.GetAsync(new Uri("/", UriKind.Relative), Cancel);

        Assert.Equal((503, TimeSpan.FromSeconds(seconds)), ((int)response.StatusCode, response.Headers.RetryAfter?.Delta));
        Assert.Equal("text/html", response.Content.Headers.ContentType?.MediaType);
        Assert.Equal(Page, await response.Content.ReadAsStringAsync(Cancel));
    }

    [Fact]
    public async Task The_page_of_a_protected_route_stays_behind_its_password()
    {
        await _bench.StartAsync(new([Closed().Routes[0].GuardedBy("ann:open")], []));

        Assert.StartsWith("HTTP/1.1 401 ", await _bench.GetAsync("/"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_earlier_request_ends_in_order_and_counts_also_at_a_withdrawn_instance()
    {
        await _bench.StartAsync(TableOf(await _bench.ServeAsync(async http =>
        {
            _arrived.SetResult();
            await _released.Task;
            await http.Response.WriteAsync("saved");
        })));
        var response = _bench.GetAsync("/");
        await _arrived.Task;

        Assert.Equal([new("127.0.0.1", HasRequests: true)], (await _bench.AskAsync(new(Closed())))!.InMaintenance);
        _released.SetResult();

        Assert.Contains("saved", await response, StringComparison.Ordinal);
        await UntilQuietAsync();
    }

    [Fact]
    public async Task An_event_stream_ends_when_the_route_closes()
    {
        string instance = await _bench.ServeAsync(async http =>
        {
            http.Response.ContentType = "text/event-stream";
            await http.Response.WriteAsync("data: a\n\n");
            await Task.Delay(Timeout.Infinite, http.RequestAborted);
        });
        await _bench.StartAsync(TableOf(instance));
        using var client = _bench.NewClient(1);
        using var stream = await client.GetAsync(new Uri("/", UriKind.Relative), HttpCompletionOption.ResponseHeadersRead, Cancel);

        await _bench.AskAsync(new(Closed(instance)));

        await UntilQuietAsync();
    }

    private static ProxyTable Closed(params string[] endpoints) => new([TableOf(endpoints).Routes[0] with { IsInMaintenance = true }], []);

    private async Task UntilQuietAsync()
    {
        for (int attempt = 0; (await _bench.AskAsync(new()))!.InMaintenance is not [{ HasRequests: false }]; await Task.Delay(20, Cancel))
        {
            Assert.True(++attempt < 1000, "a request still counts");
        }
    }
}
