using System.Net;
using Coreutil.Applets.Node;
using Coreutil.Cluster;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Tests.Applets.Fleetd;
using Coreutil.Tests.Shared;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Cluster;

/// <summary>Nodes in this process, with real ports on the loopback interface and units that exist only in memory.</summary>
internal sealed class TestNodes : IAsyncDisposable
{
    private readonly Dictionary<string, int> _ports = new(StringComparer.Ordinal);
    private readonly Dictionary<string, RunningNode> _running = new(StringComparer.Ordinal);

    public string Directory { get; } = System.IO.Directory.CreateTempSubdirectory("join").FullName;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public RunningNode this[NodeRequest node] => _running[node.DataDirectory];

    public static async Task<JoinTarget> InviteAsync(NodeRequest node, bool isWorker = false)
    {
        var (output, error) = (new SharedText(), new SharedText());
        Assert.True(await InviteCommand.RunAsync(Context(output, error), node.DataDirectory, isWorker, Cancel) == 0, error.ToString());
        return TargetOf(output.ToString());
    }

    /// <summary>Sends a request to join without a trial.</summary>
    public static async Task<JoinReply> AskToJoinAsync(
        ClusterMember member, Host host, JoinTarget target, string claim, MachineKey? earlier = null)
    {
        using var ports = new TrialPorts(member, daemonsRun: false);
        var request = new JoinRequest(target.Token.Secret, claim, member.Name, member.PeerUrl, host);
        return await JoinClient.AskAsync(target, request with { Proof = earlier?.Sign(request.TextToSign()) }, Cancel);
    }

    /// <summary>Does all that a node does before it starts its daemons.</summary>
    public static Task PrepareAsync(NodeRequest node) => new NodeMember(node).PrepareAsync(_ => { }, TimeProvider.System, Cancel);

    /// <summary>Checks that the node does not start, and keeps each file. A join may only add its claim and its new key.</summary>
    public static async Task RefuseStartAsync(NodeRequest node, string reason)
    {
        string[] before = ReadFiles();
        Assert.Contains(reason, (await Assert.ThrowsAsync<JoinException>(() => PrepareAsync(node))).Message, StringComparison.Ordinal);
        Assert.Equal(before, ReadFiles());

        string[] ReadFiles() =>
        [
            .. PrivateFiles.List(node.DataDirectory).Except(["cluster/claim", "cluster/candidate.pem", "machine-id"])
                .Select(name => $"{name} {File.GetLastWriteTimeUtc(Path.Combine(node.DataDirectory, name)).Ticks}"),
        ];
    }

    public static async Task<string> SucceedAsync(Task<ProgramRun> running)
    {
        var run = await running;
        Assert.True(run.Code == 0, run.Output + run.Error);
        return run.Output;
    }

    public static async Task StartUnitAsync(NodeRequest node, string unit, params UnitOption[] options)
    {
        using var api = ApiOf(node);
        await api.UntilServingAsync(_ => true);
        await api.PutUnitAsync(unit, "launched", [new("Service", "ExecStart", "/a"), .. options], Cancel);
    }

    public Task UntilActiveAsync(NodeRequest node, string unit) =>
        Eventually.IsTrueAsync(() => this[node].Unitd.Manager.IsActive(unit), this[node].Log.ToString);

    public static JoinTarget TargetOf(string command)
    {
        string[] words = command.TrimEnd('\n').Split(' ');
        return JoinTarget.Parse(words[^1], words[0]["NODE_TOKEN=".Length..])!;
    }

    public static FleetApiClient ApiOf(NodeRequest node) => new(NodeRequest.FleetSocketIn(node.DataDirectory));

    public static ClusterStore StoreOf(NodeRequest node) => new(new(node.DataDirectory), node.Member.RootSocket, TimeProvider.System);

    public static string IdOf(NodeRequest node) => File.ReadAllText(Path.Combine(node.DataDirectory, "machine-id")).Trim();

    /// <summary>Returns the settings of a client that has the files of a machine, and calls a port of another one.</summary>
    public static EtcdClientOptions WithKeyOf(NodeRequest owner, string url)
    {
        var tls = new ClusterDirectory(owner.DataDirectory).Tls;
        return new()
        {
            Endpoints = [new(url)],
            EndpointTimeout = Eventually.Timeout,
            CaFile = tls.TrustedCaFile,
            CertFile = tls.CertificateFile,
            KeyFile = tls.KeyFile,
        };
    }

    public static Task<ProgramRun> RunAsync(NodeRequest node, string arguments) =>
        ProgramRun.OfAsync($"node {arguments} --data-dir {node.DataDirectory}");

    public static AppletContext Context(TextWriter output, TextWriter error) => new()
    {
        Out = output,
        Error = error,
        In = TextReader.Null,
        InvokedAs = "coreutil",
        ExecutablePath = "/none/coreutil",
        Environment = [],
    };

    /// <summary>Returns the same request for the same name.</summary>
    public NodeRequest Request(string name) => new()
    {
        DataDirectory = Path.Combine(Directory, name),
        CredentialsDirectory = Path.Combine(Directory, "credentials"),
        FetchDirectory = Path.Combine(Directory, $"{name}-fetched"),
        Member = new()
        {
            Name = name,
            Address = IPAddress.Loopback,
            Port = _ports.TryGetValue(name, out int port) ? port : _ports[name] = FreePorts.NextRow(4),
            RootSocket = NodeRequest.RootSocketIn(Path.Combine(Directory, name)),
        },
    };

    public async Task<NodeRequest> StartAsync(NodeRequest request)
    {
        var (log, stop) = (new SharedText(), new CancellationTokenSource());
        var unitd = new MemoryUnitd(Path.Combine(request.DataDirectory, "unitd"));
        var running = NodeCommand.RunAsync(Context(TextWriter.Null, log), request, stop.Token);
        _running.Add(request.DataDirectory, new(running, unitd, log, stop));
        await Eventually.IsTrueAsync(
            () => log.ToString().Contains("node: up on ", StringComparison.Ordinal) || running.IsCompleted, log.ToString);
        Assert.False(running.IsCompleted, log.ToString());
        return request;
    }

    /// <summary>Returns when the fleet lists the machine, and a member has its vote.</summary>
    public async Task<NodeRequest> JoinAsync(NodeRequest inviter, string name, bool isWorker = false)
    {
        var node = await StartAsync(Request(name) with { Join = await InviteAsync(inviter, isWorker) });
        using var api = ApiOf(node);
        await api.UntilServingAsync(machine => machine.Id == IdOf(node));
        using var store = StoreOf(node);
        await UntilAsync(async () => isWorker || (await store.Members!.ListVotersAsync(Cancel)).Any(voter => voter.Name == name));
        return node;
    }

    public static async Task UntilAsync(Func<Task<bool>> isReached)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        limit.CancelAfter(TimeSpan.FromSeconds(60));
        while (!await isReached())
        {
            await Task.Delay(50, limit.Token);
        }
    }

    public async Task StopAsync(NodeRequest node)
    {
        Assert.True(_running.Remove(node.DataDirectory, out var running));
        await running.DisposeAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_running.Values.Select(running => running.DisposeAsync().AsTask()));
        System.IO.Directory.Delete(Directory, recursive: true);
    }
}

internal sealed record RunningNode(Task<int> Running, MemoryUnitd Unitd, SharedText Log, CancellationTokenSource Stop) : IAsyncDisposable
{
    public async ValueTask DisposeAsync()
    {
        await Stop.CancelAsync();
        Assert.True(await Running.Soon() == 0, Log.ToString());
        await Unitd.DisposeAsync();
        Stop.Dispose();
    }
}
