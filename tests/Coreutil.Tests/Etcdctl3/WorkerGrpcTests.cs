using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Proxy;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Shared;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcdctl3;

// The worker's certificate has the name root, which must give its clients nothing.
public sealed class WorkerGrpcTests : Etcdctl3Bench
{
    private readonly Uri _peerUrl = new(DebianEtcd.FreeUrl("https"));
    private readonly Uri _worker = new(DebianEtcd.FreeUrl());
    private readonly Rules _rules = new();

    [Fact]
    public async Task Upstream_etcdctl_reads_and_writes_through_a_worker_past_a_dead_member()
    {
        await using var proxy = await StartWorkerAsync(_rules, DebianEtcd.FreeUrl("https"), DebianEtcd.FreeUrl("https"));
        string large = new('v', 100_000);

        Assert.Equal("OK\n", await RunUpstreamAsync("put", "a", large));

        Assert.Equal($"a\n{large}\n", await RunUpstreamAsync("get", "a"));
        Assert.Contains("requested lease not found", await RunUpstreamAsync("put", "a", "1", "--lease=1"), StringComparison.Ordinal);
        Assert.Equal("held\n", await RunUpstreamAsync("lock", "door", "echo", "held"));
    }

    [Fact]
    public async Task A_stream_flows_both_ways_and_is_unavailable_while_its_member_is_away()
    {
        await using var proxy = await StartWorkerAsync(_rules);
        using var client = ClientOf(_worker);
        using var watch = await client.WatchAsync(new() { Key = V3Client.Bytes("a") });
        await watch.ReadAsync();
        watch.Send(new WatchRequest { CreateRequest = new() { Key = V3Client.Bytes("b") } });
        long second = (await watch.ReadAsync()).WatchId;

        await client.PutAsync("b");

        Assert.Equal(second, (await watch.ReadAsync()).WatchId);
        await Member.StopAsync();
        Assert.Equal(RpcCode.Unavailable, (await RefusalOfAsync(watch.ReadAsync())).Code);
        Assert.Equal(RpcCode.Unavailable, (await RefusalOfAsync(client.PutAsync("b"))).Code);
        await StartMemberAsync(_rules);
        Assert.Equal(1, (await client.GetAsync("b"))!.Version);
    }

    [Fact]
    public async Task A_call_that_has_begun_goes_to_no_other_member()
    {
        await using var proxy = await StartWorkerAsync(_rules);
        using var first = new TcpListener(IPAddress.Loopback, 0);
        using var second = new TcpListener(IPAddress.Loopback, 0);
        TcpListener[] members = [first, second];
        Array.ForEach(members, member => member.Start());
        proxy.ForwardTo([.. members.Select(member => $"https://{member.LocalEndpoint}")]);
        Task<TcpClient>[] calls = [.. members.Select(member => member.AcceptTcpClientAsync())];
        using var client = ClientOf(_worker);
        var opening = client.WatchAsync(new() { Key = V3Client.Bytes("a") });
        using var incoming = await await Task.WhenAny(calls).Soon();
        using var outgoing = new TcpClient(_peerUrl.Host, _peerUrl.Port);
        _ = incoming.GetStream().CopyToAsync(outgoing.GetStream(), Cancel);
        _ = outgoing.GetStream().CopyToAsync(incoming.GetStream(), Cancel);
        using var watch = await opening;
        await watch.ReadAsync();

        incoming.Close();

        Assert.Equal(RpcCode.Unavailable, (await RefusalOfAsync(watch.ReadAsync())).Code);
        Assert.Equal(1, calls.Count(call => call.IsCompleted));
    }

    [Fact]
    public async Task A_worker_has_the_rights_of_its_other_requests()
    {
        await using var proxy = await StartWorkerAsync(_rules);
        var asRoot = new Uri($"unix://{PathOf("root.sock")}");

        foreach (var url in (Uri[])[_worker, asRoot])
        {
            AssertFails(await RunAsync(url, "etcdctl3 put /fleet/job 1"), 1, "permission denied");
            AssertFails(await RunAsync(url, "etcdctl3 user add ann:word"), 1, "a worker may not administer etcd");
            AssertFails(await RunAsync(url, $"etcdctl3 snapshot save {PathOf("saved.db")}"), 5, "permission denied");
        }

        await CtlAsync(Own, "user add root:word", "user grant-role root root", "auth enable");
        AssertFails(await RunAsync(_worker, "etcdctl3 put a 1"), 1, "user name is empty");
        await CtlAsync(_worker, "put a 1 --user root:word");

        _rules.Rights = new PeerRights.Removed();
        using var client = ClientOf(_worker);
        Assert.Contains("has been removed", (await RefusalOfAsync(client.GetAsync("a"))).Message, StringComparison.Ordinal);
    }

    // Without rules the peer port has only HTTP/1.
    [Fact]
    public async Task A_member_whose_gRPC_fails_still_gets_the_other_requests()
    {
        await using var proxy = await StartWorkerAsync(rules: null);
        using var client = ClientOf(_worker);
        using var http = new HttpClient();

        Assert.Equal(RpcCode.Unavailable, (await RefusalOfAsync(client.GetAsync("a"))).Code);

        Assert.Contains("etcdserver", await http.GetStringAsync(new Uri(_worker, "version")), StringComparison.Ordinal);
    }

    private TlsSettings Tls => new(PathOf("cert"), PathOf("key"), PathOf("ca"), RequiresClientCertificate: true);

    private async Task<EtcdProxy> StartWorkerAsync(Rules? rules, params string[] deadMembers)
    {
        using var authority = new TestAuthority("cluster");
        var (certificate, key) = authority.Issue("root");
        await File.WriteAllTextAsync(PathOf("cert"), certificate);
        await File.WriteAllTextAsync(PathOf("key"), key);
        await File.WriteAllTextAsync(PathOf("ca"), authority.Pem);
        await StartMemberAsync(rules);
        var config = new EtcdConfig { ListenClientUrls = [_worker, new($"unix://{PathOf("root.sock")}")], PeerTls = Tls };
        config = config with { Proxy = config.Proxy with { DialTimeout = TimeSpan.FromSeconds(30) } };
        return await EtcdProxy.StartWithEndpointsAsync(
            config, [.. deadMembers, _peerUrl.OriginalString], NullLogger.Instance, TimeProvider.System, Cancel);
    }

    private Task StartMemberAsync(Rules? rules) => Member.StartAsync(Config with
    {
        ListenPeerUrls = [_peerUrl],
        InitialAdvertisePeerUrls = [_peerUrl],
        PeerTls = Tls with { Clients = new(key => key.Refusal) },
        PeerRules = rules,
    });

    private async Task<string> RunUpstreamAsync(params string[] words)
    {
        string[] call = ["--endpoints", _worker.OriginalString, "--command-timeout=1m", "--dial-timeout=1m", .. words];
        var start = new ProcessStartInfo(DebianEtcd.Find(EtcdVersion.V35, "etcdctl"), call);
        start.RedirectStandardOutput = start.RedirectStandardError = true;
        using var process = Process.Start(start)!;
        return string.Concat(await Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync()).Soon());
    }

    private sealed class Rules : IPeerRules
    {
        public PeerRights Rights { get; set; } = new PeerRights.Worker("w");

        public string GuardedKey => "/fleet";

        public Task RunAsync(IMemberStore store, CancellationToken cancel) => Task.CompletedTask;

        public PeerRights RightsOf(ShownKey key) => Rights;

        public bool MayWrite(string worker, FileChange change) => false;
    }
}
