using System.Globalization;
using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Control;
using Coreutil.Proxy.Ingress;
using Microsoft.AspNetCore.Http;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// What visitors get through caches and load balancers, and during a release.
public sealed class IngressVisitorTests : IAsyncDisposable
{
    private const string Ready = "/.well-known/fleet/ready";
    private const string Binary = "\r\n\r\n\0\r\nQUIT\n";

    private readonly ProxyBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    [SlowTest]
    public async Task Each_client_changes_its_version_once_and_all_instances_share_the_load()
    {
        string[] all = new string[4];
        foreach (int number in Enumerable.Range(0, all.Length))
        {
            all[number] = await _bench.ServeAsync(http => http.Response.WriteAsync($"{number}"));
        }

        await _bench.StartAsync(table: null);
        string[] seen = new string[40];
        for (int updated = 0; updated <= all.Length; updated++)
        {
            await _bench.AskAsync(new(new([RouteOf(all) with { Updated = all[..updated] }], [])));
            List<int> used = [];
            foreach (int client in Enumerable.Range(0, 2 * seen.Length).Select(visit => visit / 2))
            {
                used.Add((await _bench.GetAsync("/", headers: $"User-Agent: {client}\r\n"))[^1] - '0');
                seen[client] += used[^1] < updated ? 'n' : 'o';
            }

            Assert.Equal(all.Length, used.CountBy(number => number).Count(load => load.Value >= 8));
        }

        Assert.All(seen, versions => Assert.Matches("^(oo)+(nn)+$", versions));
    }

    [Fact]
    public async Task A_protected_response_is_private()
    {
        string instance = await _bench.ServeAsync(http => AnswerAsync(http, 200, "public, max-age=600, s-maxage=9"));
        await _bench.StartAsync(new([RouteOf(instance).GuardedBy("a:b") with { Headers = [new("CDN-Cache-Control", "max-age=9")] }], []));

        string response = await _bench.GetAsync("/", headers: "Authorization: Basic YTpi\r\n");

        Assert.Matches("\nCache-Control: private, max-age=600\r", response);
        Assert.DoesNotMatch("CDN", response);
    }

    [Theory]
    [InlineData(200, "max-age=99", "max-age=99")]
    [InlineData(404, "max-age=99", "own")]
    [InlineData(500, "public", "own")]
    [InlineData(500, "max-age=0, no-store", "max-age=0, no-store")]
    public async Task A_header_of_the_route_gives_no_error_a_lifetime(int status, string configured, string expected)
    {
        string instance = await _bench.ServeAsync(http => AnswerAsync(http, status, "own"));
        await _bench.StartAsync(new([RouteOf(instance) with { Headers = [new("cache-control", configured)] }], []));

        Assert.Matches($"\nCache-Control: {expected}\r", await _bench.GetAsync("/"));
    }

    [Theory]
    [InlineData("\"a\"")]
    [InlineData("W/\"a\"")]
    public async Task A_program_that_compares_its_tag_exactly_returns_304_behind_compression(string tag)
    {
        string instance = await _bench.ServeAsync(http =>
        {
            (http.Response.ContentType, http.Response.Headers.ETag, http.Response.Headers["Content-Digest"]) = ("text/plain", tag, "a");
            return http.Request.Headers.IfNoneMatch == tag ? AnswerAsync(http, 304, "own") : http.Response.WriteAsync(new('a', 999));
        });
        await _bench.StartAsync(new([RouteOf(instance) with { Compresses = true }], []));

        Assert.DoesNotMatch("Digest", await _bench.GetAsync("/", headers: "Accept-Encoding: gzip\r\n"));
        Assert.Matches("(?s) 304 .*ETag: W/", await _bench.GetAsync("/", headers: "Accept-Encoding: gzip\r\nIf-None-Match: W/\"a\"\r\n"));
    }

    [Fact]
    public async Task Readiness_needs_a_table_and_no_drain_and_leaves_the_path_to_a_route()
    {
        var table = TableOf(await _bench.ServeAsync(http => http.Response.WriteAsync("own")));
        await _bench.StartAsync(table: null);
        var early = _bench.GetAsync("/");
        Assert.Matches(" 503 ", await _bench.GetAsync(Ready, "other"));

        await _bench.AskAsync(new(table));
        Assert.Matches("own$", await early);
        Assert.Matches(" 200 ", await _bench.GetAsync(Ready, "other"));

        await _bench.AskAsync(new(table with { Obstacle = "Cut off." }));
        Assert.Matches("(?s) 503 .*Cut off.\n$", await _bench.GetAsync(Ready, "other"));

        await _bench.AskAsync(new(table with { IsDrained = true }));
        Assert.Matches(" 503 ", await _bench.GetAsync(Ready, "other"));
        Assert.Matches("own$", await _bench.GetAsync(Ready));
    }

    [Theory]
    [InlineData("127.0.0.1/32", "PROXY TCP4 192.0.2.7 10.0.0.1 5 80\r\n", "192.0.2.7$")]
    [InlineData("127.0.0.1/32", "PROXY TCP6 2001:db8::1 ::1 5 80\r\n", "2001:db8::1$")]
    [InlineData("127.0.0.1/32", $"{Binary}!\u0011\0\u000fABCD....ppppTLV", "65.66.67.68$")]
    [InlineData("127.0.0.1/32", $"{Binary} \0\0\0", "192.0.2.99$")]
    [InlineData("127.0.0.1/32", "", "192.0.2.99$")]
    [InlineData("127.0.0.1/32", "PROXY TCP4 nobody\r\n", "^$")]
    [InlineData("10.0.0.0/8", "PROXY TCP4 192.0.2.7 10.0.0.1 5 80\r\n", "^HTTP/1.1 (400|505) ")]
    public async Task Only_a_trusted_proxy_names_its_client_with_the_PROXY_protocol(string trusted, string header, string expected)
    {
        var table = TableOf(await _bench.ServeAsync(http => http.Response.WriteAsync($"{http.Request.Headers["X-Real-IP"]}")));
        await _bench.StartAsync(table with { TrustedProxies = [trusted], AcceptsProxyProtocol = true });

        const string Request = "GET / HTTP/1.0\r\nHost: 127.0.0.1\r\nX-Forwarded-For: 192.0.2.99\r\n\r\n";
        await using var client = await ConnectAsync(_bench.Http, header + Request);

        Assert.Matches(expected, await ReadToEndAsync(client));
    }

    [Fact]
    public async Task Errors_broken_responses_and_abandoned_visits_are_counted()
    {
        var arrived = new TaskCompletionSource();
        await _bench.StartAsync(TableOf(await _bench.ServeAsync(http =>
        {
            http.Response.ContentLength = http.Request.Path == "/200" ? 9 : 1;
            http.Response.StatusCode = int.Parse(http.Request.Path.Value![1..], CultureInfo.InvariantCulture);
            bool hangs = http.Response.StatusCode == 202 && arrived.TrySetResult();
            return hangs ? Task.Delay(Timeout.Infinite, http.RequestAborted) : http.Response.WriteAsync("a");
        })));
        await Task.WhenAll(_bench.GetAsync("/200"), _bench.GetAsync("/404"), _bench.GetAsync("/500"));
        await using (await ConnectAsync(_bench.Http, "GET /202 HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"))
        {
            await arrived.Task;
            await Task.Delay(600, Cancel);
        }

        Assert.Equal((1, 2, 1), await CountVisitsAsync(expected: 4));
    }

    [Theory]
    [InlineData("video/mp4", 0)]
    [InlineData("text/html; charset=utf-8", 1)]
    public async Task A_response_that_is_left_midway_counts_only_if_it_is_text(string type, long unanswered)
    {
        await _bench.StartAsync(TableOf(await _bench.ServeAsync(async http =>
        {
            (http.Response.ContentType, http.Response.ContentLength) = (type, 9);
            await http.Response.WriteAsync("a");
            await Task.Delay(Timeout.Infinite, http.RequestAborted);
        })));

        await using (var client = await ConnectAsync(_bench.Http, "GET / HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"))
        {
            await client.ReadExactlyAsync(new byte[1], Cancel);
            await Task.Delay(600, Cancel);
        }

        Assert.Equal((0, 0, unanswered), await CountVisitsAsync(expected: 1));
    }

    [Fact]
    public void A_visit_that_hangs_is_counted_once_while_it_is_open()
    {
        var (time, http) = (new SteppedTime(), new DefaultHttpContext());
        using var delivery = new Delivery(http, new(time), "/", visitor: default);
        var counts = new VisitCounts(time);
        counts.Begin(http.Request, delivery);
        Assert.Empty(counts.Take());

        time.Advance(TimeSpan.FromSeconds(10));

        Assert.Equal(1, Assert.Single(counts.Take()).Unanswered);
        Assert.Empty(counts.Take());
    }

    [Fact]
    public void Only_the_end_of_its_older_requests_settles_a_lingering_instance()
    {
        var drain = new BackendDrain(new SteppedTime());
        long older = drain.Enter();
        drain.Linger();
        drain.Leave(drain.Enter());
        Assert.False(drain.IsSettled);

        drain.Enter();
        drain.Leave(older);

        Assert.True(drain.IsSettled);
    }

    private static ProxyRoute RouteOf(params string[] endpoints) => TableOf(endpoints).Routes[0];

    private async Task<(long Succeeded, long Failed, long Unanswered)> CountVisitsAsync(int expected)
    {
        List<VisitTotals> visits = [];
        for (long requests = 0; requests < expected; await Task.Delay(20, Cancel))
        {
            var totals = (await _bench.AskAsync(new(WithTotals: true)))!.Totals[0];
            visits.AddRange(totals.Visits!);
            requests = totals.Requests;
        }

        return (visits.Sum(one => one.Succeeded), visits.Sum(one => one.Failed), visits.Sum(one => one.Unanswered));
    }

    private static Task AnswerAsync(HttpContext http, int status, string caching)
    {
        (http.Response.StatusCode, http.Response.Headers.CacheControl) = (status, caching);
        return Task.CompletedTask;
    }
}
