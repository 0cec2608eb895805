using System.Collections.Concurrent;
using Coreutil.Applets.Etcd;
using Coreutil.Cluster.Discovery;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Cluster.Discovery;

// -peers of etcd 0.4: a starting machine adds itself to the cluster, unless the cluster already has activeSize members.
public sealed class OldPeersTests : IAsyncLifetime
{
    private static readonly TimeSpan _pause = TimeSpan.FromSeconds(2);
    private readonly ConcurrentQueue<string> _added = new();
    private readonly SteppedTime _time = new();
    private readonly EtcdConfig _config = new() { Name = "me", InitialAdvertisePeerUrls = [new Uri("http://me:1")] };
    private volatile string[] _members = ["one=http://one:1"];
    private volatile int _activeSize = 2;
    private volatile string _syncInterval = "7";
    private volatile bool _isAway;
    private LoopbackServer _server = null!;

    public async ValueTask InitializeAsync() => _server = await LoopbackServer.StartAsync(AnswerAsync);

    public async ValueTask DisposeAsync() => await _server.DisposeAsync();

    [Fact]
    public async Task A_machine_adds_itself_while_the_cluster_has_room()
    {
        var plan = await JoinAsync();

        Assert.Equal(("one=http://one:1,me=http://me:1", true, null), (plan.Config.InitialCluster, plan.Config.JoinsExistingCluster, plan.ProxyTo));
        Assert.Single(_added);
    }

    [Fact]
    public async Task A_returning_member_is_not_added_again()
    {
        _members = ["one=http://one:1", "me=http://me:1"];

        Assert.Equal("one=http://one:1,me=http://me:1", (await JoinAsync()).Config.InitialCluster);
        Assert.Empty(_added);
    }

    // Two members with the same name would count as one member with two addresses.
    [Fact]
    public async Task A_member_with_the_same_name_is_renamed_to_its_number()
    {
        _members = ["me=http://one:1"];

        Assert.Equal("1=http://one:1,me=http://me:1", (await JoinAsync()).Config.InitialCluster);
    }

    [Fact]
    public async Task A_machine_stands_by_while_the_cluster_is_full()
    {
        _activeSize = 1;

        var plan = await JoinAsync();

        Assert.Equal(["http://one:1"], plan.ProxyTo!.Value);
        Assert.True(plan.WaitsForPlace);
        Assert.Empty(_added);
    }

    [Fact]
    public async Task A_standby_waits_until_the_cluster_has_a_place()
    {
        _activeSize = 1;
        var waiting = OldPeers.WaitForPlaceAsync(_config, [_server.Url.ToString()], _time, CancellationToken.None);
        await _time.PassAsync(_pause);
        // The standby asks at the cluster's syncInterval, even while no member answers.
        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(7));
        _isAway = true;
        _time.Advance(TimeSpan.FromSeconds(7));
        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(7));
        Assert.False(waiting.IsCompleted);

        _isAway = false;
        _activeSize = 2;
        _time.Advance(TimeSpan.FromSeconds(7));
        await waiting;
    }

    [Theory]
    [InlineData("1e300", 24 * 3600)]
    [InlineData("-5", 1)]
    public async Task An_interval_is_cut_to_the_range_of_a_timer(string interval, int seconds)
    {
        (_activeSize, _syncInterval) = (1, interval);
        using var end = new CancellationTokenSource();
        var waiting = OldPeers.WaitForPlaceAsync(_config, [_server.Url.ToString()], _time, end.Token);
        await _time.PassAsync(_pause);

        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(seconds));

        await end.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
    }

    [Fact]
    public async Task A_standby_adds_itself_when_the_cluster_has_room()
    {
        string peer = _server.Url.GetLeftPart(UriPartial.Authority);
        string directory = Directory.CreateTempSubdirectory("standby").FullName;
        (_activeSize, _members) = (1, [$"one={peer}"]);
        var flags = new Dictionary<string, string>
        {
            ["peers"] = peer,
            ["data-dir"] = directory,
            ["initial-advertise-peer-urls"] = "http://me:1",
            ["listen-client-urls"] = "http://127.0.0.1:0",
            ["advertise-client-urls"] = "http://me:2",
        };
        using var log = new SharedText();
        var context = new AppletContext { Out = log, Error = log, In = TextReader.Null, InvokedAs = "etcd", ExecutablePath = "", Environment = [], Time = _time };

        var running = EtcdCommand.RunAsync(context, flags, TestContext.Current.CancellationToken);
        await _time.PassAsync(_pause);
        await _time.UntilAwaitedAsync(TimeSpan.FromSeconds(7));
        Assert.Empty(_added);
        _activeSize = 2;
        _time.Advance(TimeSpan.FromSeconds(7));

        // The only peer is a fake member, so the new member cannot start.
        Assert.Equal(1, await running.Soon());
        Assert.Single(_added);
        Directory.Delete(directory, recursive: true);
    }

    [Fact]
    public async Task Unreachable_peers_are_asked_three_times()
    {
        _isAway = true;
        var joining = JoinAsync();
        await _time.PassAsync(_pause);
        await _time.PassAsync(_pause);

        Assert.StartsWith("cannot join the cluster via the given peers ", (await Assert.ThrowsAsync<EtcdStartException>(() => joining)).Message, StringComparison.Ordinal);
    }

    // A failed start must report the reason.
    [Theory]
    [InlineData("/none/cert", "/none/key", "", "/none/cert")]
    [InlineData("", "", "/none/ca", "/none/ca")]
    public async Task Unusable_peer_certificates_are_named(string certificate, string key, string authorities, string named)
    {
        var config = _config with { ClientTls = new TlsSettings("/none/c", "/none/k", "", false), PeerTls = new TlsSettings(certificate, key, authorities, false) };

        var refused = await Assert.ThrowsAsync<EtcdStartException>(() => OldPeers.JoinAsync(config, [_server.Url.ToString()], _time, NullLogger.Instance, CancellationToken.None));

        Assert.StartsWith("cannot use the certificates for peers: ", refused.Message, StringComparison.Ordinal);
        Assert.Contains(named, refused.Message, StringComparison.Ordinal);
    }

    private Task<JoinPlan> JoinAsync() => OldPeers.JoinAsync(_config, [_server.Url.ToString()], _time, NullLogger.Instance, CancellationToken.None);

    private async Task AnswerAsync(HttpContext context)
    {
        context.Response.StatusCode = _isAway ? 503 : 200;
        if (context.Request.Method == "POST")
        {
            _added.Enqueue(await new StreamReader(context.Request.Body).ReadToEndAsync());
            _members = [.. _members, "=http://me:1"];
            context.Response.StatusCode = 201;
        }

        string members = string.Join(',', _members.Select((member, number) =>
            $"{{\"id\":\"{number + 1}\",\"name\":\"{member.Split('=')[0]}\",\"peerURLs\":[\"{member.Split('=')[1]}\"],\"clientURLs\":[\"{_server.Url.GetLeftPart(UriPartial.Authority)}\"]}}"));
        await context.Response.WriteAsync(context.Request.Path.Value switch
        {
            "/members" => $"[{members}]",
            "/v2/admin/config" => $"{{\"activeSize\":{_activeSize},\"syncInterval\":{_syncInterval}}}",
            _ when context.Request.Method == "POST" => "{\"id\":\"2\",\"name\":\"\",\"peerURLs\":[\"http://me:1\"],\"clientURLs\":[]}",
            _ => $"{{\"members\":[{members}]}}",
        });
    }
}
