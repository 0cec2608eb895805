using Coreutil.Proxy.Control;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Proxy;

// docs/reference/sites.md
public sealed class IngressSiteTests : IAsyncDisposable
{
    private readonly ProxyBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Theory]
    [InlineData("B.a.test.", "wildcard")]
    [InlineData("www.a.test", "exact")]
    [InlineData("a.test", "address.\n")]
    [InlineData("c.b.a.test", "address.\n")]
    [InlineData("pr-1_b.a.test", "wildcard")]
    public async Task A_wildcard_covers_one_label_and_an_exact_host_goes_first(string host, string expected)
    {
        ProxyRoute[] routes =
            [new("*.a.test", "", true, [await ServeAsync("wildcard")]), new("www.a.test", "", true, [await ServeAsync("exact")])];
        await _bench.StartAsync(new(routes, []));

        Assert.EndsWith(expected, await _bench.GetAsync("/", host), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("www.a.test", false, "https://a.test")]
    [InlineData("www.a.test:8080", true, "http://a.test:8080")]
    [InlineData("b.a.test", false, "https://b.a.test")]
    public async Task A_redirect_takes_one_step_with_the_path_and_the_query(string host, bool allowsHttp, string origin)
    {
        ProxyRoute[] routes = [new("www.a.test", "", allowsHttp, []) { RedirectsTo = "a.test" }, new("*.a.test", "", false, [])];
        await _bench.StartAsync(new(routes, []));

        Assert.Contains($"Location: {origin}//a%2Fb?c=%20\r\n", await _bench.GetAsync("//a%2Fb?c=%20", host), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_header_replaces_that_of_the_program_and_makes_no_outage_last_in_a_cache()
    {
        ProxyHeader[] headers = [new("X-A", "1"), new("x-a", "2"), new("Cache-Control", "max-age=9")];
        var route = ProxyBench.TableOf(await ServeAsync("ok")).Routes[0] with { Headers = headers };
        await _bench.StartAsync(new([route, route with { Prefix = "/down", Endpoints = [] }], []));

        Assert.Equal(["Cache-Control: max-age=9", "X-A: 1", "X-A: 2"], await ReadAsync("/"));
        Assert.Equal(["X-A: 1", "X-A: 2"], await ReadAsync("/down"));

        async Task<IEnumerable<string>> ReadAsync(string path) =>
            (await _bench.GetAsync(path)).Split("\r\n").Where(line => line.Split(':')[0] is "X-A" or "Cache-Control");
    }

    [Fact]
    public async Task A_client_changes_its_instance_only_when_that_is_gone()
    {
        var (a, b, c) = (await ServeAsync("a"), await ServeAsync("b"), await ServeAsync("c"));
        await _bench.StartAsync(table: null);

        string first = await VisitAsync(a, b, c);

        Assert.Equal(3, first.Distinct().Count());
        Assert.Equal(first, await VisitAsync(c, a, $"127.0.0.1:{FreePorts.Next()}", b));
        Assert.Matches(first.Replace("c", "[ab]", StringComparison.Ordinal), await VisitAsync(b, a));
    }

    [Fact]
    public async Task A_redirect_to_https_names_the_port_of_the_ingress_if_the_client_has_named_one()
    {
        await _bench.StartAsync(new([new("a.test", "", AllowsHttp: false, [])], []));

        Assert.Matches($"Location: https://a.test:{_bench.Https}/\r", await _bench.GetAsync("/", $"a.test:{_bench.Http}"));
    }

    [Theory]
    [InlineData("a.test", " 200 ")]
    [InlineData("www.a.test:8443", "Location: https://a.test:8443/\r")]
    public async Task A_visitor_of_a_trusted_proxy_with_TLS_stays_on_that_port(string host, string expected)
    {
        var route = new ProxyRoute("a.test", "", AllowsHttp: false, [await ServeAsync("ok")]);
        var redirect = route with { Host = "www.a.test", RedirectsTo = "a.test" };
        await _bench.StartAsync(new([route, redirect], []) { TrustedProxies = ["127.0.0.1/32"] });

        Assert.Matches(expected, await _bench.GetAsync("/", host, "X-Forwarded-Proto: https\r\n"));
    }

    [Fact]
    public async Task A_redirect_has_the_headers_of_its_route_and_a_refusal_no_date_of_expiry()
    {
        var route = new ProxyRoute("a.test", "", AllowsHttp: true, []) { Headers = [new("Expires", "Fri, 01 Jan 2100 00:00:00 GMT")] };
        await _bench.StartAsync(new([route, route with { Host = "www.a.test", RedirectsTo = "a.test" }], []));

        Assert.Matches("Expires", await _bench.GetAsync("/", "www.a.test"));
        Assert.DoesNotMatch("Expires", await _bench.GetAsync("/", "a.test"));
    }

    [Fact]
    public async Task A_route_compresses_only_if_it_asks_for_it()
    {
        await _bench.StartAsync(ProxyBench.TableOf(await _bench.ServeAsync(http =>
        {
            http.Response.ContentType = "text/html";
            return http.Response.WriteAsync("page");
        })));

        Assert.Matches("\r\n\r\npage$", await _bench.GetAsync("/", headers: "Accept-Encoding: gzip\r\n"));
    }

    /// <summary>Returns the letter of the instance for each of many clients.</summary>
    private async Task<string> VisitAsync(params string[] instances)
    {
        var route = ProxyBench.TableOf(instances).Routes[0] with { HasAffinity = true };
        await _bench.AskAsync(new(new([route], []) { TrustedProxies = ["127.0.0.1/32"] }));
        var letters = new List<char>();
        for (int client = 0; client < 50; client++)
        {
            letters.Add((await _bench.GetAsync("/", headers: $"X-Forwarded-For: 192.0.2.{client}\r\n"))[^1]);
        }

        return string.Concat(letters);
    }

    private Task<string> ServeAsync(string text) => _bench.ServeAsync(http =>
    {
        http.Response.Headers["X-A"] = "program";
        return http.Response.WriteAsync(text);
    });
}
