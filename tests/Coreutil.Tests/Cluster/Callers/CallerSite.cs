using System.Net;
using System.Text;
using System.Text.Json;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Etcd.Rpc;
using Coreutil.Fleet;
using Coreutil.Fleet.Hosts;
using Coreutil.Tests.Shared;
using Coreutil.Tests.Shared.Fleet;
using Microsoft.Extensions.Logging.Abstractions;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Callers;

/// <summary>A member, a worker, a removed worker and a fleetd with a read-only address, and the callers of callers.txt.</summary>
internal sealed class CallerSite : IAsyncDisposable
{
    private readonly Uri _readOnly = new($"http://127.0.0.1:{FreePorts.Next()}?readonly=true");
    private readonly IPEndPoint _metrics = new(IPAddress.Loopback, FreePorts.Next());
    private FleetDaemon? _fleetd;

    public TestNodes Nodes { get; } = new();

    public NodeRequest Member => Nodes.Request("member");

    public NodeRequest Worker => Nodes.Request("worker");

    /// <summary>The callers of each server.</summary>
    public Dictionary<string, Caller[]> Callers { get; } = [];

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private Uri ClientPort => Member.ClientListeners[0];

    private string WrongKey => Path.Combine(Nodes.Directory, "wrong.pem");

    public async Task StartAsync()
    {
        await Nodes.StartAsync(Member with { EnablesV3 = true });
        await Nodes.JoinAsync(Member, "worker", isWorker: true);
        var removed = await Nodes.JoinAsync(Member, "removed", isWorker: true);
        await SucceedAsync(RunAsync(Member, $"remove {IdOf(removed)}"));
        string authority = new ClusterDirectory(Member.DataDirectory).Authority;
        await File.WriteAllTextAsync(WrongKey, ClusterCertificates.Issue(authority, MachineKey.Make(), IPAddress.Loopback), Cancel);
        await StartReadOnlyAsync();
        AddCallersOfFleet();
        AddCallersOfEtcd();
        await AddCallersWithTokensAsync();
    }

    /// <summary>Switches authentication on, and replaces all callers by those with logins.</summary>
    public async Task DemandLoginsAsync()
    {
        await AsRootAsync("user add root:right", "user add ann:right", "user add bob:old", "user grant-role bob root", "role add some");
        await AsRootAsync("role grant-permission some readwrite /d --prefix", "user grant-role ann some", "auth enable");
        string ofRoot = await LogInAsync("root", "right");
        string ofAnn = await LogInAsync("ann", "right");
        var revoked = WithLogin("revoked-login", await LogInAsync("bob", "old"));

        // The server remembers the credentials that it has accepted.
        Assert.True((await revoked.AskAsync(new("v3", "POST", "/v3/auth/user/list"))).IsAdmitted);
        await AsRootAsync("user delete bob", "user add bob:new", "user grant-role bob root");

        Callers.Clear();
        Caller[] anonymous = [new("no-login", ClientPort), new("only-key", new(Member.Member.PeerUrl), KeyOf("worker"))];
        Caller[] withTokens =
        [
            WithLogin("root", ofRoot), WithLogin("ann", ofAnn), revoked,
            WithLogin("wrong-login", $"{ofRoot.Split('.')[0]}.{ofAnn.Split('.')[1]}"),
        ];
        Callers["v3"] = [.. withTokens, .. anonymous];
        Callers["grpc"] = [.. withTokens, anonymous[0]];
        Callers["etcd"] =
        [
            WithPassword("root", "root:right"), WithPassword("ann", "ann:right"), WithPassword("revoked-login", "bob:old"),
            WithPassword("wrong-login", "root:new"), .. anonymous,
        ];
    }

    public async Task AsRootAsync(params string[] commands)
    {
        foreach (string command in commands)
        {
            await SucceedAsync(ProgramRun.OfAsync($"etcdctl3 --command-timeout 1m --endpoints {Member.Member.RootSocket} {command}"));
        }
    }

    public async ValueTask DisposeAsync()
    {
        await (_fleetd?.DisposeAsync() ?? ValueTask.CompletedTask);
        await Nodes.DisposeAsync();
    }

    /// <summary>A node has no such address. This fleetd has the member's certificate, so it forwards requests with all rights.</summary>
    private async Task StartReadOnlyAsync()
    {
        var config = new NodeMember(Member).ReadFleetConfig() with
        {
            Listen = [_readOnly],
            MetricsListen = _metrics,
            RosterFile = null,
            MachineId = new('f', 32),
            StateDirectory = Path.Combine(Nodes.Directory, "fleetd"),
            FetchDirectory = Path.Combine(Nodes.Directory, "fleetd-fetched"),
        };
        var time = TimeProvider.System;
        var units = new MemoryUnitManager(time);
        _fleetd = await FleetDaemon.StartAsync(config, units, _ => Task.CompletedTask, NullLogger.Instance, time, Cancel);
    }

    private void AddCallersOfFleet()
    {
        var socket = NodeRequest.FleetSocketIn(Member.DataDirectory);
        Callers["fleet"] =
        [
            new("root", socket), new("on-worker", NodeRequest.FleetSocketIn(Worker.DataDirectory)), new("read-only", _readOnly),
            new("page", socket) { Headers = [("Origin", "http://other.invalid"), ("Sec-Fetch-Site", "cross-site")] },
            new("metrics", new($"http://{_metrics}")) { IsNotFoundARefusal = true },
            .. WithKeys(Member.Member.ApiUrl),
        ];
        Callers["machines"] = [.. Callers["fleet"].Select(caller => caller with { IsNotFoundARefusal = true })];
    }

    private void AddCallersOfEtcd()
    {
        var withKeys = WithKeys(new(Member.Member.PeerUrl));
        Caller onWorker = new("on-worker", Worker.ClientListeners[0]);
        Callers["grpc"] = [new("root", Member.Member.RootSocket), new("user", ClientPort)];
        Callers["etcd"] = Callers["v3"] = [.. Callers["grpc"], onWorker, .. withKeys.Where(caller => caller.Name != "member")];
        Callers["etcd-peer"] = [.. withKeys.Select(caller => caller with { IsNotFoundARefusal = caller.Name == "worker" })];
        Callers["etcd-proxy"] = [onWorker];
    }

    private async Task AddCallersWithTokensAsync()
    {
        var valid = TargetOf(await SucceedAsync(RunAsync(Member, "token create")));
        string revoked = TargetOf(await SucceedAsync(RunAsync(Member, "token create"))).Token.Secret;
        await SucceedAsync(RunAsync(Member, $"token revoke {WorkerToken.IdOf(revoked)}"));
        var invitation = await InviteAsync(Member, isWorker: true);
        Callers["join"] =
        [
            With("no-token", ""), With("wrong-token", JoinToken.MakeSecret()), With("stored-hash", WorkerToken.HashOf(valid.Token.Secret)),
            With("revoked-token", revoked), With("token", valid.Token.Secret),
            With("invitation", invitation.Token.Secret), With("used-invitation", invitation.Token.Secret),
        ];

        Caller With(string name, string secret)
        {
            var unusable = new Host(name, "127.0.0.1", Port: 1, Key: "");
            var request = new JoinRequest(secret, Claim: name, name, PeerUrl: "", unusable);
            return new(name, valid.Url) { Body = JsonSerializer.Serialize(request, JoinJson.Default.JoinRequest) };
        }
    }

    private Caller[] WithKeys(Uri port) =>
    [
        new("member", port, KeyOf("member")), new("worker", port, KeyOf("worker")),
        new("no-key", port), new("wrong-key", port, WrongKey), new("revoked-key", port, KeyOf("removed")),
    ];

    private string KeyOf(string node) => new ClusterDirectory(Nodes.Request(node).DataDirectory).Tls.KeyFile;

    private Caller WithLogin(string name, string authorization) => new(name, ClientPort) { Headers = [("Authorization", authorization)] };

    private Caller WithPassword(string name, string login) =>
        WithLogin(name, $"Basic {Convert.ToBase64String(Encoding.UTF8.GetBytes(login))}");

    private async Task<string> LogInAsync(string user, string password)
    {
        using var client = new V3Client(ClientPort.GetLeftPart(UriPartial.Authority));
        var login = new AuthenticateRequest { Name = user, Password = password };
        return (await client.CallAsync("etcdserverpb.Auth/Authenticate", login, AuthenticateResponse.Parser)).Token;
    }
}
