using System.Net;
using Coreutil.Proxy.Backends;
using Coreutil.Proxy.Control;
using Coreutil.Proxy.Ingress;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Proxy;

// What a table means for requests, and what the next one keeps: docs/reference/ingress.md and sites.md.
public sealed class RouteIndexTests
{
    private static readonly ProxyRoute _route = new("a.test", "", AllowsHttp: true, []);
    private readonly SteppedTime _time = new();

    [Theory]
    [InlineData("/admin%3Fa")]
    [InlineData("/admin%00a")]
    [InlineData("/%252561dmin")]
    [InlineData("/a/..%20/b")]
    public void A_path_that_a_tolerant_program_may_read_as_protected_needs_the_password(string target)
    {
        var index = IndexOf(new([_route, _route.GuardedBy("ann:1") with { Prefix = "/admin" }], []));

        Assert.Single(index.FindGuards(index.Find("a.test", "/")!, target));
    }

    [Theory]
    [InlineData("B.test", 1)]
    [InlineData("a.test", 0)]
    public void The_password_of_a_wildcard_holds_for_just_the_hosts_that_it_serves(string host, int guards)
    {
        var index = IndexOf(new([_route, _route.GuardedBy("ann:1") with { Host = "*.test" }], []));

        Assert.Equal(guards, index.FindGuards(index.Find(host, "/")!, "/").Length);
    }

    [Theory]
    [InlineData("a.test", false)]
    [InlineData("b.test", true)]
    public void Clients_wait_for_a_successor_across_tables_unless_their_route_is_gone(string nextHost, bool isDown)
    {
        var draining = _route.GuardedBy("ann:1") with { IsDraining = true };
        var first = IndexOf(new([draining], []));

        IndexOf(new([draining with { Host = nextHost }], []), first);

        Assert.Equal(isDown, first.Routes.Single().Pool.IsDown);
    }

    [Fact]
    public void A_chain_of_proxies_may_cross_all_trusted_networks()
    {
        var index = IndexOf(new([], []) { TrustedProxies = ["10.0.0.0/8", "127.0.0.0/8"] });
        var request = new DefaultHttpContext().Request;
        request.Headers["X-Forwarded-For"] = "192.0.2.1:4711, 10.0.0.1";

        Assert.Equal("192.0.2.1", $"{ForwardedHeaders.Apply(request, IPAddress.Loopback, index).Client}");
    }

    [Theory]
    [InlineData("x_real_ip")]
    [InlineData("x-forwarded-port")]
    [InlineData("forwarded")]
    public void A_visitor_cannot_set_a_forwarded_header_in_another_spelling(string name)
    {
        var request = new DefaultHttpContext { Request = { Scheme = "https" } }.Request;
        request.Headers[name] = "1";

        var (_, isSecure) = ForwardedHeaders.Apply(request, IPAddress.Loopback, IndexOf(new([], [])));

        Assert.Equal((false, true, "https"), (request.Headers.ContainsKey(name), isSecure, $"{request.Headers["X-Forwarded-Proto"]}"));
    }

    private RouteIndex IndexOf(ProxyTable table, RouteIndex? earlier = null) => new(table, earlier, new BackendSet(_ => { }, _time), _time);
}
