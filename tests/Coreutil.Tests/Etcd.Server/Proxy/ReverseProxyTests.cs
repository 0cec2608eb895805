using System.Text;
using Coreutil.Core.Metrics;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.Proxy;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Etcd.Server.Http;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server.Proxy;

/// <summary>The proxy forwards a request unchanged to a member that answers (etcd.md §5).</summary>
public sealed class ReverseProxyTests : IAsyncLifetime
{
    private const string Nobody = "http://127.0.0.1:1";
    private readonly SteppedTime _time = new();
    private readonly HttpMessageInvoker _http = new(PeerHttp.CreateHandler(TlsSettings.None, TimeSpan.FromSeconds(5)));
    private readonly ProxyMetrics _metrics = new();
    private readonly ProxyEndpoints _endpoints;
    private LoopbackServer _member = null!;

    public ReverseProxyTests() => _endpoints = new ProxyEndpoints(TimeSpan.FromSeconds(5), _time, new Random(1));

    public async ValueTask InitializeAsync() => _member = await LoopbackServer.StartAsync(async request =>
    {
        using var body = new StreamReader(request.Request.Body);
        request.Response.StatusCode = 418;
        request.Response.Headers["X-Etcd-Index"] = "7";
        await request.Response.WriteAsync(
            $"{request.Request.Method} {request.Request.Path}{request.Request.QueryString} {await body.ReadToEndAsync()} {request.Request.Headers["X-Forwarded-For"]} {request.Request.Headers["X-Own"]}{request.Request.Headers.Origin}");
    });

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _member.DisposeAsync();
    }

    [Fact]
    public async Task A_request_is_forwarded_unchanged_to_the_next_member_and_a_dead_one_is_skipped()
    {
        _endpoints.Replace([Nobody, _member.Url.OriginalString]);
        for (int outage = 0; outage < 2; outage++)
        {
            for (int attempt = 0; attempt < 2; attempt++)
            {
                var answer = await SendAsync("PUT", "/v2/keys/a%20b?x=1", "value=1");
                Assert.Equal((418, "7", "PUT /v2/keys/a b?x=1 value=1 10.0.0.1, own"), (answer.Status, answer.Index, answer.Body.Replace("/a%20b", "/a b", StringComparison.Ordinal)));
            }

            _time.Advance(TimeSpan.FromSeconds(6));
            Assert.Equal(2, _endpoints.Available.Length);
        }
    }

    [Fact]
    public async Task Without_a_reachable_member_the_client_gets_an_error()
    {
        Assert.Equal(503, (await SendAsync("GET", "/v2/keys/k")).Status);
        _endpoints.Replace([Nobody]);

        Assert.Equal(502, (await SendAsync("GET", "/v2/keys/k")).Status);
        Assert.Equal(503, (await SendAsync("GET", "/v2/keys/k")).Status);
    }

    [Fact]
    public async Task A_read_only_proxy_forwards_only_reads()
    {
        _endpoints.Replace([_member.Url.OriginalString]);
        var config = new EtcdConfig { Proxy = new() { IsReadOnly = true } };

        Assert.Equal(501, (await SendAsync("PUT", "/v2/keys/k", "value=1", config)).Status);
        Assert.Equal(418, (await SendAsync("GET", "/v2/keys/k", config: config)).Status);
    }

    [Fact]
    public async Task The_size_of_a_body_is_limited()
    {
        _endpoints.Replace([_member.Url.OriginalString]);
        var config = new EtcdConfig { MaximumRequestBytes = 3 };

        Assert.Equal(418, (await SendAsync("PUT", "/v2/keys/k", "a=1", config)).Status);
        Assert.Equal(413, (await SendAsync("PUT", "/v2/keys/k", "a=12", config)).Status);
    }

    // Otherwise one client could make all members unavailable for the others.
    [Fact]
    public async Task A_header_that_is_not_ASCII_is_forwarded_and_disables_no_endpoint()
    {
        _endpoints.Replace([_member.Url.OriginalString]);

        Assert.Equal(418, (await SendAsync("GET", "/v2/keys/k", headers: new() { ["X-Own"] = "\u00e9" })).Status);
        Assert.Single(_endpoints.Available);
    }

    // A member may advertise http://localhost:2379. On another machine the proxy itself listens there.
    [Fact]
    public async Task A_request_that_returns_to_the_proxy_is_sent_to_the_next_member()
    {
        ReverseProxy? proxy = null;
        int requests = 0;
        await using var self = await LoopbackServer.StartAsync(http =>
        {
            Interlocked.Increment(ref requests);
            return proxy!.HandleAsync(http);
        });
        proxy = Create();
        _endpoints.Replace([self.Url.OriginalString]);

        Assert.Equal(502, (await SendAsync("GET", "/v2/keys/k", proxy: proxy)).Status);
        Assert.Equal(1, requests);

        while (_endpoints.Available is not [var first, _] || first != self.Url.OriginalString)
        {
            _endpoints.Replace([self.Url.OriginalString, _member.Url.OriginalString]);
        }

        Assert.Equal(418, (await SendAsync("GET", "/v2/keys/k", proxy: proxy)).Status);
        Assert.Equal(2, requests);
    }

    [Fact]
    public async Task An_absolute_target_is_forwarded_by_its_path()
    {
        // Some members advertise an address that ends with a slash.
        _endpoints.Replace([_member.Url.OriginalString + "/"]);

        Assert.StartsWith("GET /v2/keys/k?x=1 ", (await SendAsync("GET", "http://elsewhere/v2/keys/k?x=1")).Body, StringComparison.Ordinal);
        Assert.Equal(400, (await SendAsync("GET", "*")).Status);
        Assert.Equal(200, (await SendAsync("OPTIONS", "*")).Status);
    }

    // Upstream etcd's proxy behaves in the same way. The members need not allow the page.
    [Fact]
    public async Task Pages_allowed_by_cors_may_write_through_the_proxy()
    {
        _endpoints.Replace([_member.Url.OriginalString]);
        var config = new EtcdConfig { Cors = ["http://page"] };

        var answer = await SendAsync("PUT", "/v2/keys/k", config: config, headers: new() { ["Origin"] = "http://page" });
        Assert.Equal((418, "http://page"), (answer.Status, answer.Headers.AccessControlAllowOrigin.ToString()));
        Assert.DoesNotContain("http://page", answer.Body, StringComparison.Ordinal);
        Assert.Equal(403, (await SendAsync("PUT", "/v2/keys/k", config: config, headers: new() { ["Origin"] = "http://other" })).Status);
    }

    [Fact]
    public async Task Unknown_methods_are_counted_together()
    {
        _endpoints.Replace([_member.Url.OriginalString]);
        foreach (string method in (string[])["ONE", "TWO"])
        {
            await SendAsync(method, "/v2/keys/k");
        }

        var written = new PrometheusText();
        _metrics.WriteTo(written);
        Assert.Contains("etcd_proxy_requests_total{method=\"other\"} 2", written.ToString(), StringComparison.Ordinal);
        Assert.DoesNotContain("ONE", written.ToString(), StringComparison.Ordinal);
    }

    private ReverseProxy Create(EtcdConfig? config = null) =>
        new(config ?? new(), _endpoints, new(_http, _time, NullLogger.Instance), _http, _metrics, _time, NullLogger.Instance);

    private Task<Answer> SendAsync(
        string method, string target, string body = "", EtcdConfig? config = null, ReverseProxy? proxy = null, HeaderDictionary? headers = null)
    {
        proxy ??= Create(config);
        headers ??= new() { ["X-Own"] = "own", ["X-Forwarded-For"] = "10.0.0.1", ["Connection"] = "close", ["Content-Type"] = "application/x-www-form-urlencoded" };
        return Answer.OfAsync(proxy.HandleAsync, method, target, headers, Encoding.UTF8.GetBytes(body)).Soon();
    }
}
