using System.Net;
using System.Net.Http.Headers;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Confd.Backends;

// docs/reference/confd-stores.md, "Throttling".
public sealed class ThrottlingTests : SecretStoreBench
{
    private const string OfVault = """{"request_id":"1","data":{"value":"1"}}""";
    private const string OfConsul = """[{"Key":"a","Value":"MQ=="}]""";
    private const string OfEtcd = """{"action":"get","node":{"key":"/a","value":"1"}}""";

    private readonly SteppedTime _time = new();
    private int _requests;

    [Theory]
    [InlineData("vault -auth-type token -auth-token t", 429, OfVault)]
    [InlineData("vault -auth-type token -auth-token t", 503, OfVault)]
    [InlineData("consul", 429, OfConsul)]
    [InlineData("consul", 500, OfConsul)]
    [InlineData("etcd -etcd-api v2", 429, OfEtcd)]
    public async Task Each_store_repeats_a_request_that_is_refused_for_a_while(string backend, int status, string answer)
    {
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            bool isRefused = ++_requests <= 2;
            var (code, body) = context.Request.Query.ContainsKey("list") ? (404, """{"errors":[]}""") : (200, answer);
            context.Response.StatusCode = isRefused ? status : code;
            return context.Response.WriteAsync(isRefused ? "slow down" : body);
        });
        Prepare("/a");

        Assert.Equal(["/a=1"], await RenderAsync($"-backend {backend} -node {server.Url}"));
    }

    [Theory]
    [InlineData(429, "7", 7)]
    [InlineData(503, "Fri, 02 Jan 2026 03:04:14 GMT", 9)]
    [InlineData(502, "soon", 0)]
    [InlineData(501, "7", null)]
    [InlineData(403, "7", null)]
    public void The_status_and_Retry_After_give_the_pause(int status, string header, int? seconds)
    {
        _ = RetryConditionHeaderValue.TryParse(header, out var retryAfter);

        Assert.Equal(seconds, Throttling.AskedPause((HttpStatusCode)status, retryAfter, _time.GetUtcNow())?.Seconds);
    }

    [Fact]
    public async Task The_pause_that_the_server_asks_for_is_kept_for_a_minute_in_all()
    {
        var pause = TimeSpan.FromSeconds(25);
        var asking = new Throttling(_time).RepeatAsync(() => RefuseAsync(pause), TestContext.Current.CancellationToken);

        await _time.PassAsync(pause);
        await _time.PassAsync(pause);

        await Assert.ThrowsAsync<ConfdException>(() => asking.Soon());
        Assert.Equal(3, _requests);
    }

    [Fact]
    public async Task A_store_that_stays_unable_is_waited_for_only_once_until_it_has_answered()
    {
        var throttling = new Throttling(_time);

        Assert.Equal(8, await CountRequestsAsync(throttling));
        Assert.Equal(1, await CountRequestsAsync(throttling));
        await throttling.RepeatAsync(() => Task.FromResult(0), TestContext.Current.CancellationToken);
        Assert.Equal(8, await CountRequestsAsync(throttling));
    }

    private async Task<int> CountRequestsAsync(Throttling throttling)
    {
        _requests = 0;
        var asking = throttling.RepeatAsync(() => RefuseAsync(TimeSpan.Zero), TestContext.Current.CancellationToken);
        await Assert.ThrowsAsync<ConfdException>(() => _time.PassUntilAsync(asking, TimeSpan.FromSeconds(7)));
        return _requests;
    }

    private Task<int> RefuseAsync(TimeSpan pause)
    {
        _requests++;
        return Task.FromException<int>(new ConfdException("slow down") { RetryAfter = pause });
    }
}
