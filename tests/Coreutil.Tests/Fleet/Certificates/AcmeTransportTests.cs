using System.Net;
using System.Net.Sockets;
using Coreutil.Fleet.Ingress.Certificates;
using Coreutil.Tests.Etcd.Client;

namespace Coreutil.Tests.Fleet.Certificates;

// Which errors of a CA are repeated, and which end an order: docs/reference/certificates.md.
public sealed class AcmeTransportTests
{
    private readonly SteppedTime _time = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_timeout_is_repeated_and_says_nothing_about_the_order()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        var url = new Uri($"http://{silent.LocalEndpoint}");
        using var transport = new AcmeTransport(url, _time) { RequestTimeout = TimeSpan.FromMilliseconds(1) };

        var error = await FailAsync(transport.ReadDirectoryAsync(Cancel));

        Assert.Equal((true, "127.0.0.1 has not answered in time"), (error.IsTemporary, error.Message));
        Assert.NotEqual(TimeSpan.Zero, _time.Now);
    }

    [Theory]
    [InlineData(408, "", 6, true)]
    [InlineData(429, "rateLimited", 1, true)]
    [InlineData(400, "accountDoesNotExist", 6, false)]
    [InlineData(403, "orderNotReady", 6, false)]
    [InlineData(403, "unauthorized", 1, false)]
    [InlineData(302, "", 1, false)]
    public async Task Only_an_error_that_may_end_soon_is_repeated(int status, string problem, int attempts, bool isTemporary)
    {
        using var transport = new AcmeTransport(new("https://ca.invalid"), _time);
        int calls = 0;

        var error = await FailAsync(transport.RepeatAsync(RefuseAsync, Cancel));

        Assert.Equal((attempts, isTemporary), (calls, error.IsTemporary));

        Task<AcmeReply> RefuseAsync()
        {
            calls++;
            return Task.FromResult(new AcmeReply(status, $$"""{"type":"acme:{{problem}}"}""", "", RetryAfter: null).Demand());
        }
    }

    [Fact]
    public async Task Retry_After_may_be_a_date()
    {
        await using var ca = await LoopbackServer.StartAsync(http =>
        {
            http.Response.StatusCode = 429;
            http.Response.Headers.RetryAfter = $"{_time.GetUtcNow().AddHours(3):R}";
            return Task.CompletedTask;
        });
        using var transport = new AcmeTransport(ca.Url, _time);

        Assert.Equal(TimeSpan.FromHours(3), (await FailAsync(transport.ReadDirectoryAsync(Cancel))).RetryAfter);
    }

    [Fact]
    public async Task A_CA_with_TLS_gets_no_request_without()
    {
        await using var plain = await LoopbackServer.StartAsync(_ => Task.CompletedTask);
        using var transport = new AcmeTransport(new($"https://{plain.Url.Authority}"), _time);

        Assert.Matches("check acme_url", (await FailAsync(transport.GetAsync($"{plain.Url}", Cancel))).Message);
    }

    private async Task<AcmeException> FailAsync(Task request)
    {
        var failure = Assert.ThrowsAsync<AcmeException>(() => request);
        await _time.PassUntilAsync(failure, TimeSpan.FromSeconds(16));
        return await failure;
    }
}
