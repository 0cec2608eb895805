using System.Net.Security;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;
using static Coreutil.Tests.Proxy.ProxyBench;

namespace Coreutil.Tests.Proxy;

// docs/reference/ingress.md
public sealed class IngressTlsTests : IAsyncDisposable
{
    private readonly ProxyBench _bench = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task A_client_that_offers_only_HTTP_1_0_is_served()
    {
        await _bench.StartAsync(TableOf(await _bench.ServeAsync(http => http.Response.WriteAsync("ok"))));

        await using var client = await RawSockets.ConnectAsync(_bench.Https, new("http/1.0"));
        await client.WriteAsync("GET / HTTP/1.0\r\nHost: 127.0.0.1\r\n\r\n"u8.ToArray(), Cancel);

        Assert.Matches("(?s) 200 .*ok$", await ReadToEndAsync(client));
    }

    [Fact]
    public async Task A_client_that_offers_both_versions_gets_HTTP_2()
    {
        await _bench.StartAsync(TableOf());
        using var client = _bench.NewClient(1);
        client.DefaultVersionPolicy = HttpVersionPolicy.RequestVersionOrHigher;

        using var answer = await client.GetAsync("/", Cancel);

        Assert.Equal(2, answer.Version.Major);
    }

    [Fact]
    public async Task A_renewed_certificate_serves_the_next_connection()
    {
        using var authority = new TestAuthority("ca");
        await _bench.StartAsync(TableOf());
        foreach (string name in (string[])["first", "renewed"])
        {
            var (certificate, key) = authority.Issue(name);

            await _bench.AskAsync(new(TableOf() with { Certificates = new() { ["localhost"] = certificate + key } }));

            await using var client = (SslStream)await RawSockets.ConnectAsync(_bench.Https, SslApplicationProtocol.Http11);
            Assert.Equal($"CN={name}", client.RemoteCertificate?.Subject);
        }
    }
}
