using System.Net;
using System.Net.Sockets;
using Coreutil.Applets.Node;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Api.Client;
using Coreutil.Tests.Applets.Fleetd;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Cluster.Join;

// From one machine to several: the invitation, the port for it, and the admission.
public sealed class JoiningTests : IAsyncDisposable
{
    private const string Unit = "a.service";
    private readonly string _directory = Directory.CreateTempSubdirectory("join").FullName;
    private readonly CancellationTokenSource _stop = new();
    private readonly Dictionary<string, int> _ports = new(StringComparer.Ordinal);
    private readonly List<(Task<int> Running, MemoryUnitd Unitd)> _nodes = [];

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        foreach (var (running, unitd) in _nodes)
        {
            Assert.Equal(0, await running.Soon());
            await unitd.DisposeAsync();
        }

        _stop.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public async Task An_invited_machine_becomes_a_member_and_invites_others()
    {
        var first = await StartAsync(Request("a"));
        var target = await InviteAsync(first);
        await StartAsync(Request("b") with { Join = target });
        string joined = (await File.ReadAllTextAsync(Path.Combine(_directory, "b", "machine-id"), Cancel)).Trim();

        using var seen = ApiOf(first);
        await seen.UntilServingAsync(machine => machine.Id == joined);
        Assert.Equal(target.Token.Fingerprint, (await InviteAsync(Request("b"))).Token.Fingerprint);

        await seen.PutUnitAsync(Unit, "launched", [new("Service", "ExecStart", "/bin/false"), new("X-Fleet", "Global", "true")], Cancel);
        var units = _nodes[1].Unitd.Manager;
        await Eventually.IsTrueAsync(() => units.IsActive(Unit), "the unit does not run on the new machine");
        Assert.True(await seen.RestartOnAsync(Unit, joined, Cancel));
        Assert.Equal([$"Start {Unit}", $"Stop {Unit}", $"Start {Unit}"], units.Calls.Where(call => call.EndsWith($" {Unit}", StringComparison.Ordinal) && !call.StartsWith("Load", StringComparison.Ordinal)));
    }

    // The second machine is admitted before the store of the first one starts.
    [Fact]
    public async Task Two_machines_can_join_at_the_same_time()
    {
        var first = await StartAsync(Request("a"));
        var early = Request("b");
        var target = await InviteAsync(first);
        var reply = await JoinClient.JoinAsync(early.Member, target, "b", Cancel);
        new ClusterDirectory(early.DataDirectory).Join(reply, early.Member.Address, target.Token);

        await StartAsync(Request("c") with { Join = await InviteAsync(first) });
        await StartAsync(early);
    }

    // The other machines then start the units of the removed machine.
    [Fact]
    public async Task A_removed_machine_stops_its_units_even_if_it_leaves_them_running_at_exit()
    {
        var first = await StartAsync(Request("a"));
        await StartAsync(Request("b") with { Join = await InviteAsync(first), LeavesRunning = true });
        using var http = new EtcdHttpClient(new EtcdClientOptions { Endpoints = [first.Member.RootSocket] });
        var members = new MembersApi(http);

        await members.RemoveAsync((await members.ListAsync(Cancel)).Single(member => member.PeerUrls.Contains(Request("b").Member.PeerUrl)).IdText, Cancel);

        Assert.Equal(0, await _nodes[1].Running.Soon());
        Assert.True(_nodes[1].Unitd.IsShutDown);
    }

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public async Task A_node_that_cannot_open_a_port_for_members_stays_alone_and_can_try_again(int offset)
    {
        var node = await StartAsync(Request("a"));
        using (var other = new TcpListener(node.Member.Address, node.Member.Port + offset))
        {
            other.Start();
            var error = new SharedText();
            Assert.Equal(1, await InviteCommand.RunAsync(Context(TextWriter.Null, error), node.DataDirectory, Cancel));
            Assert.Contains($"{node.Member.Port + offset}", error.ToString(), StringComparison.Ordinal);
            Assert.Null(new ClusterDirectory(node.DataDirectory).Address);
        }

        await InviteAsync(node);
    }

    [Fact]
    public async Task A_machine_without_its_own_valid_token_is_not_admitted()
    {
        var node = await StartAsync(Request("a"));
        var target = await InviteAsync(node);
        var guess = target with { Token = target.Token with { Secret = new('0', 32) } };

        Assert.Contains("the token is unknown or has expired", await RefusalAsync(Request("b").Member, guess, "b"), StringComparison.Ordinal);
        // The request uses the token up, although no member can connect to its address.
        Assert.Contains("open this port on the new machine", await RefusalAsync(Request("b").Member with { Address = IPAddress.Broadcast }, target, "b"), StringComparison.Ordinal);
        Assert.Contains("another machine has used this token", await RefusalAsync(Request("c").Member, target, "c"), StringComparison.Ordinal);
        var reply = await JoinClient.JoinAsync(Request("b").Member, target, "b", Cancel);
        Assert.Contains($",b={Request("b").Member.PeerUrl}", $",{reply.InitialCluster}", StringComparison.Ordinal);
        Assert.Equal(reply, await JoinClient.JoinAsync(Request("b").Member, target, "b", Cancel));
    }

    // An attacker between the machines has a certificate authority of his own.
    [Fact]
    public async Task The_token_is_not_sent_to_another_cluster()
    {
        var target = await InviteAsync(await StartAsync(Request("a")));
        var other = await InviteAsync(await StartAsync(Request("b")));

        string refusal = await RefusalAsync(Request("c").Member, target with { Port = other.Port }, "c");

        Assert.Contains("the token was not sent", refusal, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_keeps_its_own_data()
    {
        var target = await InviteAsync(await StartAsync(Request("a")));
        await StartAsync(Request("b"));
        await _stop.CancelAsync();
        await _nodes[1].Running.Soon();
        var error = new SharedText();

        Assert.Equal(1, await NodeCommand.RunAsync(Context(TextWriter.Null, error), Request("b") with { Join = target }, Cancel));
        Assert.Contains("has the data of another cluster", error.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stopped_node_invites_no_machine()
    {
        var error = new SharedText();

        Assert.Equal(1, await InviteCommand.RunAsync(Context(TextWriter.Null, error), _directory, Cancel));
        Assert.Contains("start it, or name its directory with --data-dir", error.ToString(), StringComparison.Ordinal);
    }

    private static async Task<string> RefusalAsync(ClusterMember member, JoinTarget target, string claim) =>
        (await Assert.ThrowsAsync<JoinException>(() => JoinClient.JoinAsync(member, target, claim, Cancel))).Message;

    /// <summary>Returns the same request for the same name.</summary>
    private NodeRequest Request(string name) => new()
    {
        DataDirectory = Path.Combine(_directory, name),
        Member = new()
        {
            Name = name,
            Address = IPAddress.Loopback,
            Port = _ports.TryGetValue(name, out int port) ? port : _ports[name] = FreePorts.NextRow(4),
            RootSocket = NodeRequest.RootSocketIn(Path.Combine(_directory, name)),
        },
    };

    private async Task<NodeRequest> StartAsync(NodeRequest request)
    {
        var unitd = new MemoryUnitd(Path.Combine(request.DataDirectory, "unitd"));
        var error = new SharedText();
        var running = NodeCommand.RunAsync(Context(TextWriter.Null, error), request, _stop.Token);
        _nodes.Add((running, unitd));
        await Eventually.IsTrueAsync(() => error.ToString().Contains("node: up on ", StringComparison.Ordinal) || running.IsCompleted, () => error.ToString());
        Assert.False(running.IsCompleted, error.ToString());
        return request;
    }

    private static async Task<JoinTarget> InviteAsync(NodeRequest node)
    {
        var (output, error) = (new SharedText(), new SharedText());
        Assert.True(await InviteCommand.RunAsync(Context(output, error), node.DataDirectory, Cancel) == 0, error.ToString());
        string[] words = output.ToString().TrimEnd('\n').Split(' ');
        return JoinTarget.Parse(words[^1], words[0]["NODE_TOKEN=".Length..])!;
    }

    private static FleetApiClient ApiOf(NodeRequest node) => new(new($"unix://{node.DataDirectory}/fleet.sock"));

    private static AppletContext Context(TextWriter output, TextWriter error) => new()
    {
        Out = output,
        Error = error,
        In = TextReader.Null,
        InvokedAs = "coreutil",
        ExecutablePath = "/none/coreutil",
        Environment = [],
    };
}
