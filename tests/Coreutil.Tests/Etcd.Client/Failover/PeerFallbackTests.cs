using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Client.Failover;

/// <summary>etcd_peers in fleetd(8). The client belongs to the first of three members, and the third one lacks --root-for-peers.</summary>
public sealed class PeerFallbackTests : IAsyncLifetime
{
    private const string Protected = "/protected";
    private readonly string _directory = Directory.CreateTempSubdirectory("peers-").FullName;
    private readonly Uri[] _peerUrls = [.. Enumerable.Range(0, 3).Select(_ => new Uri($"https://127.0.0.1:{FreePorts.Next()}"))];
    private readonly Uri _plainPeerUrl = new($"http://127.0.0.1:{FreePorts.Next()}");
    private readonly ConcurrentQueue<ImmutableArray<Uri>> _changes = new();
    private readonly CancellationTokenSource _stop = new();
    private EtcdServer[] _members = [];
    private EtcdHttpClient _http = null!;
    private Task _following = Task.CompletedTask;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private ClusterDirectory Files => new(_directory);

    public async ValueTask InitializeAsync()
    {
        Files.Prepare(new() { Name = "a", Address = IPAddress.Loopback, RootSocket = new("unix:///none") }, "a", "/");
        _members = await Task.WhenAll(Enumerable.Range(0, 3).Select(StartAsync));
        _http = new(new()
        {
            Endpoints = [SocketOf(0)],
            EndpointTimeout = TimeSpan.FromSeconds(30),
            CaFile = Files.Tls.TrustedCaFile,
            CertFile = Files.Tls.CertificateFile,
            KeyFile = Files.Tls.KeyFile,
        });
        var fallback = new PeerFallback(_http, _changes.Enqueue);
        _following = fallback.RunAsync(TimeSpan.FromMilliseconds(200), () => null, TimeProvider.System, _stop.Token);
        await Eventually.IsTrueAsync(() => !_changes.IsEmpty, "no other member is found");
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _following.EndAsync();
        await Task.WhenAll(_members.Select(member => member.DisposeAsync().AsTask()));
        _http.Dispose();
        _stop.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    [SlowTest]
    public async Task The_client_writes_protected_keys_through_a_peer_until_its_own_member_is_back()
    {
        Assert.Equal([_peerUrls[1]], _changes.Single());
        await _members[0].DisposeAsync();

        await UntilDoneAsync(() => new KeysApi(_http).SetAsync(Protected, "1", new(), Cancel));

        _members[0] = await StartAsync(0);
        await Eventually.IsTrueAsync(() => _http.Choice.Current.Number == 0, "the client does not return");
    }

    [Fact]
    public async Task A_client_whose_own_member_answers_without_data_uses_the_peers_that_it_has_known()
    {
        await using var empty = await LoopbackServer.StartAsync(context =>
        {
            context.Response.StatusCode = context.Request.Path == "/health" ? 503 : 200;
            return context.Response.WriteAsync("""{"id":"9","members":[]}""");
        });
        using var joining = _http.WithEndpoints([empty.Url]);
        using var stop = new CancellationTokenSource();
        var found = new TaskCompletionSource<ImmutableArray<Uri>>();
        var fallback = new PeerFallback(joining, spares => found.TrySetResult(spares)) { ListKnownPeers = () => _peerUrls[1..] };

        var following = fallback.RunAsync(TimeSpan.FromMilliseconds(200), () => null, TimeProvider.System, stop.Token);

        Assert.Equal([_peerUrls[1]], await found.Task.WaitAsync(TimeSpan.FromMinutes(1), Cancel));
        await stop.CancelAsync();
        await following.EndAsync();
    }

    [Fact]
    public async Task A_client_whose_own_member_does_not_start_uses_the_peers_that_it_has_known()
    {
        await _members[0].DisposeAsync();
        _members = _members[1..];
        using var late = _http.WithEndpoints([SocketOf(0)]);
        using var stop = new CancellationTokenSource();
        var found = new TaskCompletionSource<ImmutableArray<Uri>>();
        var fallback = new PeerFallback(late, spares => found.TrySetResult(spares)) { ListKnownPeers = () => _peerUrls[1..] };

        var following = fallback.RunAsync(TimeSpan.FromMilliseconds(200), () => null, TimeProvider.System, stop.Token);

        Assert.Equal([_peerUrls[1]], await found.Task.WaitAsync(TimeSpan.FromMinutes(1), Cancel));
        await UntilDoneAsync(() => new KeysApi(late).SetAsync(Protected, "1", new(), Cancel));
        await stop.CancelAsync();
        await following.EndAsync();
    }

    [Fact]
    [SlowTest]
    public async Task The_client_of_a_removed_member_gives_up_the_peers()
    {
        using var second = _http.WithEndpoints([SocketOf(1)]);

        await UntilDoneAsync(() => new MembersApi(second).RemoveAsync(_members[0].MemberId, Cancel));

        // The program ends a removed member, which may still list itself if only a peer's refusal has told it.
        await _members[0].Completion.WaitAsync(TimeSpan.FromMinutes(1), Cancel);
        await _members[0].DisposeAsync();
        _members = _members[1..];

        await Eventually.IsTrueAsync(() => _changes.Last().IsEmpty, "the peers stay");
    }

    [Fact]
    public async Task A_peer_URL_serves_no_client_that_shows_no_certificate()
    {
        using var plain = _http.WithEndpoints([_plainPeerUrl]);
        using var stranger = new EtcdHttpClient(new() { Endpoints = [_peerUrls[1]], CaFile = Files.Tls.TrustedCaFile });
        var read = new EtcdRequest(HttpMethod.Get, "/v2/keys/");

        Assert.Equal(404, (await plain.SendAsync(read, Cancel)).Status);
        await Assert.ThrowsAsync<EtcdUnavailableException>(() => stranger.SendAsync(read, Cancel));
    }

    /// <summary>The members refuse changes while they elect a leader.</summary>
    private static async Task UntilDoneAsync(Func<Task> change)
    {
        for (int attempt = 1; await Record.ExceptionAsync(change) is { } failure; attempt++)
        {
            Assert.True(attempt < 300, failure.Message);
            await Task.Delay(100, Cancel);
        }
    }

    private Uri SocketOf(int member) => new($"unix://{_directory}/{member}.sock");

    private Task<EtcdServer> StartAsync(int member)
    {
        var config = new EtcdConfig
        {
            Name = $"m{member}",
            DataDirectory = Path.Combine(_directory, $"m{member}"),
            ListenClientUrls = [SocketOf(member)],
            ListenPeerUrls = member == 1 ? [_peerUrls[member], _plainPeerUrl] : [_peerUrls[member]],
            InitialAdvertisePeerUrls = [_peerUrls[member]],
            InitialCluster = string.Join(',', _peerUrls.Select((url, number) => $"m{number}={url.OriginalString}")),
            PeerTls = Files.Tls,
            ProtectedKeys = [Protected],
            HasRootForPeers = member != 2,
        };
        return EtcdServer.StartAsync(config, NullLogger.Instance, TimeProvider.System, Cancel);
    }
}
