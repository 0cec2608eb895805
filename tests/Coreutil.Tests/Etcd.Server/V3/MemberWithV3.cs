using System.Net;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Server.V3;

/// <summary>The base of tests with one member, and a client for each API.</summary>
public abstract class MemberWithV3 : IAsyncDisposable
{
    private readonly HttpClient _http = new();

    protected MemberWithV3() => Client = Connect();

    private protected LoneMember Member { get; } = new();

    private protected V3Client Client { get; }

    protected static CancellationToken Cancel => TestContext.Current.CancellationToken;

    protected EtcdConfig Config => Member.Config with { EnablesV3 = true, ElectionTimeout = TimeSpan.FromMilliseconds(500) };

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        _http.Dispose();
        await Member.DisposeAsync();
        GC.SuppressFinalize(this);
    }

    protected static async Task<RpcError> RefusalOfAsync(Task call) => (await Assert.ThrowsAsync<RpcException>(() => call)).Error;

    protected static async Task UntilAsync(Func<Task<bool>> condition)
    {
        using var late = new CancellationTokenSource(TimeSpan.FromSeconds(30));
        while (!await condition())
        {
            await Task.Delay(20, late.Token);
        }
    }

    private protected V3Client Connect() => new(Member.Url.GetLeftPart(UriPartial.Authority));

    protected Task StartAsync() => Member.StartAsync(Config);

    /// <summary>Sends a request of HTTP/1.</summary>
    protected async Task<(HttpStatusCode Status, string Body)> SendAsync(
        string method, string path, string? body = null, params (string Name, string Value)[] headers)
    {
        using var request = new HttpRequestMessage(new(method), new Uri(Member.Url, path));
        request.Content = body is null ? null : new StringContent(body);
        Array.ForEach(headers, header => request.Headers.TryAddWithoutValidation(header.Name, header.Value));
        using var reply = await _http.SendAsync(request, Cancel);
        return (reply.StatusCode, await reply.Content.ReadAsStringAsync(Cancel));
    }
}
