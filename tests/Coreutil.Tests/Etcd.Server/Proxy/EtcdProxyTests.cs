using Coreutil.Etcd.Server.Proxy;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Server.Proxy;

/// <summary>A proxy asks its peers for the list of members, while peers fail and return.</summary>
public sealed class EtcdProxyTests : IAsyncLifetime
{
    private readonly string _directory = Directory.CreateTempSubdirectory("etcd-proxy-").FullName;
    private readonly Uri _url = new($"http://127.0.0.1:{FreePorts.Next()}");
    private readonly SteppedTime _time = new();
    private readonly RecordedLog _log = new();
    private readonly HttpClient _http = new();
    private LoopbackServer _peer = null!;
    private int _requests;

    /// <summary>The port of the member's clients. If null, the peer does not answer.</summary>
    private int? _client;

    public async ValueTask InitializeAsync() => _peer = await LoopbackServer.StartAsync(request =>
    {
        Interlocked.Increment(ref _requests);
        if (_client is not { } port)
        {
            request.Response.StatusCode = 500;
            return Task.CompletedTask;
        }

        request.Response.Headers["X-Etcd-Cluster-Id"] = "7";
        return request.Response.WriteAsync($$"""[{"id":1,"peerURLs":["http://{{request.Request.Host}}"],"name":"m1","clientURLs":["http://a:{{port}}"]}]""");
    });

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _peer.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task Peers_are_asked_every_second_until_a_member_is_known_and_less_often_afterwards()
    {
        await using var proxy = await StartAsync();
        await PassAsync(seconds: 1);
        await PassAsync(seconds: 1);
        Assert.DoesNotContain("http://a", await EndpointsAsync(), StringComparison.Ordinal);

        _client = 1;
        await PassAsync(seconds: 1);
        Assert.Contains("http://a:1", await EndpointsAsync(), StringComparison.Ordinal);
        _client = 2;
        await PassAsync(seconds: 30);
        Assert.Contains("http://a:2", await EndpointsAsync(), StringComparison.Ordinal);

        // The ports for clients may work while the ports for peers do not.
        _client = null;
        await PassAsync(seconds: 30);
        await PassAsync(seconds: 30);
        Assert.Contains("http://a:2", await EndpointsAsync(), StringComparison.Ordinal);
        Assert.Equal(1, _log.Count("endpoints found"));
    }

    [Fact]
    public async Task An_unreadable_saved_list_of_peers_is_named()
    {
        string file = Path.Combine(Directory.CreateDirectory(Path.Combine(_directory, "proxy")).FullName, "cluster");
        foreach (string text in (string[])["", "{}", "[]", """{"PeerURLs":1}"""])
        {
            await File.WriteAllTextAsync(file, text, TestContext.Current.CancellationToken);

            Assert.StartsWith($"{file} is no list of peers", (await Assert.ThrowsAsync<EtcdStartException>(StartAsync)).Message, StringComparison.Ordinal);
        }

        Assert.Equal(0, _requests);
    }

    private Task<EtcdProxy> StartAsync() =>
        EtcdProxy.StartAsync(new EtcdConfig { DataDirectory = _directory, ListenClientUrls = [_url] }, [_peer.Url.OriginalString], _log, _time, CancellationToken.None);

    /// <summary>Returns when the proxy has asked once more and has begun its next pause.</summary>
    private async Task PassAsync(int seconds)
    {
        int before = Volatile.Read(ref _requests);
        await _time.PassAsync(TimeSpan.FromSeconds(seconds));
        await Eventually.IsTrueAsync(() => _time.Awaited.Length == 2, "a loop of the proxy has ended");
        Assert.Equal(before + 1, Volatile.Read(ref _requests));
    }

    private Task<string> EndpointsAsync() => _http.GetStringAsync(new Uri(_url, "/v2/config/local/proxy"), TestContext.Current.CancellationToken);
}
