using System.Net;
using System.Net.Sockets;
using Coreutil.Applets.Node;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Tests.Applets.Fleetd;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Join;

// From one machine to several: the invitation, the port for it, and the admission.
public sealed class JoiningTests : IAsyncDisposable
{
    private const string Unit = "a.service";
    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    [SlowTest]
    public async Task An_invited_machine_becomes_a_member_and_invites_others()
    {
        var first = await StartAsync(Request("a"));
        var target = await InviteAsync(first);
        await StartAsync(Request("b") with { Join = target });
        string joined = (await File.ReadAllTextAsync(Path.Combine(_nodes.Directory, "b", "machine-id"), Cancel)).Trim();

        using var seen = ApiOf(first);
        await seen.UntilServingAsync(machine => machine.Id == joined);
        await StartAsync(Request("c") with { Join = await InviteAsync(Request("b")) });

        await seen.PutUnitAsync(Unit, "launched", [new("Service", "ExecStart", "/bin/false"), new("X-Fleet", "Global", "true")], Cancel);
        var units = _nodes[Request("b")].Unitd.Manager;
        await Eventually.IsTrueAsync(() => units.IsActive(Unit), "the unit does not run on the new machine");
        Assert.True(await seen.RestartOnAsync(Unit, joined, Cancel));
        Assert.Equal([$"Start {Unit}", $"Stop {Unit}", $"Start {Unit}"], units.Calls.Where(call => call.EndsWith($" {Unit}", StringComparison.Ordinal) && !call.StartsWith("Load", StringComparison.Ordinal)));
    }

    [Fact]
    public async Task A_member_that_has_freed_its_log_saves_a_snapshot_for_the_one_that_joins()
    {
        var first = await StartAsync(Request("a"));
        using var store = TestNodes.StoreOf(first);
        foreach (string key in (string[])["/a", "/b", "/c"])
        {
            await store.Keys.SetAsync(key, new string('v', 500_000), new(), Cancel);
        }

        var second = await _nodes.JoinAsync(first, "b");

        using var copy = TestNodes.StoreOf(second);
        Assert.Equal(500_000, (await copy.Keys.GetAsync("/a", new(), Cancel)).Node.Value?.Length);
        Assert.Contains("installed a snapshot", _nodes[second].Log.ToString(), StringComparison.Ordinal);
    }

    // The second machine is admitted before the store of the first one starts.
    [Fact]
    [SlowTest]
    public async Task Two_machines_can_join_at_the_same_time()
    {
        var first = await StartAsync(Request("a"));
        var early = Request("b");
        var target = await InviteAsync(first);
        await PrepareAsync(early with { Join = target });

        await StartAsync(Request("c") with { Join = await InviteAsync(first) });
        await StartAsync(early);
    }

    // The other machines then start the units of the removed machine.
    [Fact]
    [SlowTest]
    public async Task A_removed_machine_stops_its_units_even_if_it_leaves_them_running_at_exit()
    {
        var first = await StartAsync(Request("a"));
        await StartAsync(Request("b") with { Join = await InviteAsync(first), LeavesRunning = true });
        using var http = new EtcdHttpClient(new() { Endpoints = [first.Member.RootSocket], EndpointTimeout = Eventually.Timeout });
        var members = new MembersApi(http);

        await members.RemoveAsync((await members.ListAsync(Cancel)).Single(member => member.PeerUrls.Contains(Request("b").Member.PeerUrl)).IdText, Cancel);

        Assert.Equal(0, await _nodes[Request("b")].Running.Soon());
        Assert.True(_nodes[Request("b")].Unitd.IsShutDown);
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
            Assert.Equal(1, await InviteCommand.RunAsync(Context(TextWriter.Null, error), node.DataDirectory, isWorker: false, Cancel));
            Assert.Contains($"{node.Member.Port + offset}", error.ToString(), StringComparison.Ordinal);
            Assert.Null(new ClusterDirectory(node.DataDirectory).Address);
        }

        await InviteAsync(node);
    }

    [Fact]
    [SlowTest]
    public async Task A_machine_without_its_own_valid_token_is_not_admitted()
    {
        var node = await StartAsync(Request("a"));
        var target = await InviteAsync(node);
        var guess = target with { Token = target.Token with { Secret = new('0', 32) } };

        Assert.Contains("the token is unknown or has expired", await RefusalAsync(Request("b").Member, guess, "b"), StringComparison.Ordinal);
        // The request uses the token up, although no member can connect to its address.
        Assert.Contains("open this port on the new machine", await RefusalAsync(Request("b").Member with { Address = IPAddress.Broadcast }, target, "b"), StringComparison.Ordinal);
        Assert.Contains("another machine has used this token", await RefusalAsync(Request("c").Member, target, "c"), StringComparison.Ordinal);
        var host = Request("b").Member.AsHost("b", MachineKey.Make());
        var reply = await AskToJoinAsync(Request("b").Member, host, target, "b");
        Assert.Contains($",b={Request("b").Member.PeerUrl}", $",{reply.InitialCluster}", StringComparison.Ordinal);
        var again = await AskToJoinAsync(Request("b").Member, host, target, "b");
        Assert.Equivalent(reply, again with { Inviter = reply.Inviter });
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
        await _nodes.StopAsync(Request("b"));
        var error = new SharedText();

        Assert.Equal(1, await NodeCommand.RunAsync(Context(TextWriter.Null, error), Request("b") with { Join = target }, Cancel));
        Assert.Contains("already has the data of a cluster", error.ToString(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_stopped_node_invites_no_machine()
    {
        var error = new SharedText();

        Assert.Equal(1, await InviteCommand.RunAsync(Context(TextWriter.Null, error), _nodes.Directory, isWorker: false, Cancel));
        Assert.Contains("start it, or name its directory with --data-dir", error.ToString(), StringComparison.Ordinal);
    }

    private static async Task<string> RefusalAsync(ClusterMember member, JoinTarget target, string claim) =>
        (await Assert.ThrowsAsync<JoinException>(
            () => AskToJoinAsync(member, member.AsHost(claim, MachineKey.Make()), target, claim))).Message;

    private NodeRequest Request(string name) => _nodes.Request(name);

    private Task<NodeRequest> StartAsync(NodeRequest request) => _nodes.StartAsync(request);
}
