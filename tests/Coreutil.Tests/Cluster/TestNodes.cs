using System.Net;
using Coreutil.Applets.Node;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Api.Client;
using Coreutil.Tests.Applets.Fleetd;
using Coreutil.Tests.Shared;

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
        string[] words = output.ToString().TrimEnd('\n').Split(' ');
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
