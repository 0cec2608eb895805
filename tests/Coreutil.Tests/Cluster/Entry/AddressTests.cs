using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Core.Net;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Entry;

// setup(8), "New addresses": a machine is its key.
public sealed class AddressTests : IAsyncDisposable
{
    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    [SlowTest]
    public async Task A_worker_and_a_member_move_with_their_keys()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        await _nodes.JoinAsync(first, "b");
        NodeRequest[] moving = [await _nodes.JoinAsync(first, "c"), await _nodes.JoinAsync(first, "w", isWorker: true)];
        using var store = StoreOf(first);
        using var api = ApiOf(first);
        await StartUnitAsync(first, "a.service", new UnitOption("X-Fleet", "Global", "true"));

        foreach (var node in moving)
        {
            var before = (await store.Roster.ReadAsync(Cancel)).Hosts[IdOf(node)];
            await _nodes.StopAsync(node);
            await RefuseStartAsync(node with { Member = node.Member with { Port = first.Member.Port } }, $"running machine {IdOf(first)}");

            await _nodes.StartAsync(At(node, "127.0.0.2"));

            await _nodes.UntilActiveAsync(node, "a.service");
            Assert.Equal(before with { Address = "127.0.0.2" }, (await store.Roster.ReadAsync(Cancel)).Hosts[IdOf(node)]);
            Assert.True(await api.RestartOnAsync("a.service", IdOf(node), Cancel));
        }

        Assert.Equal("127.0.0.2", (await store.Members!.ListAsync(Cancel)).Single(member => member.Name == "c").PeerHost);
    }

    [Fact]
    public async Task A_worker_keeps_its_address_while_no_member_answers()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var worker = _nodes.Request("w");
        await PrepareAsync(worker with { Join = await InviteAsync(first, isWorker: true) });
        await _nodes.StopAsync(first);

        await RefuseStartAsync(At(worker, "127.0.0.2"), "the cluster still knows this machine as 127.0.0.1");
    }

    // The node is alone, so nothing connects to its address, which RFC 5737 keeps from every machine.
    [Fact]
    [SlowTest]
    public async Task A_node_without_its_address_and_its_group_runs_its_units_and_announces_none()
    {
        var node = At(_nodes.Request("a"), "198.51.100.7");
        var files = new ClusterDirectory(node.DataDirectory);
        await PrepareAsync(node);
        Assert.False(files.Roster!.HasLostAddress());
        await WriteRosterAsync(files, files.Roster with { IsAddressLocal = true });

        await _nodes.StartAsync(node with { Metrics = new(node.Member.Address, node.Member.JoinPort), Group = "no-such-group" });
        await StartUnitAsync(node, "a.service", new("X-Fleet", "Announce", "/svc/a"), new("X-Fleet", "AnnouncePort", "80"));

        await _nodes.UntilActiveAsync(node, "a.service");
        using var store = StoreOf(node);
        await UntilAsync(async () => (await store.Keys.FindAsync(store.Paths.State("a.service", IdOf(node)), Cancel))?.Value?
            .Contains("no longer has the address", StringComparison.Ordinal) == true);
        Assert.Null(await store.Keys.FindAsync("/svc/a", Cancel));
        Assert.Matches("(?s)cannot listen on 198.51.100.7.*no-such-group.*no longer has the address", _nodes[node].Log.ToString());
        Assert.Contains("\"state\":\"address-lost\"", await SucceedAsync(RunAsync(node, "list -o json")), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(true, "127.0.0.1")]
    [InlineData(false, "198.51.100.7")]
    public async Task A_join_replaces_a_lost_address_and_keeps_that_of_a_router(bool wasLocal, string chosen)
    {
        var node = At(_nodes.Request("a"), "198.51.100.7");
        await PrepareAsync(node);
        var files = new ClusterDirectory(node.DataDirectory);
        files.Publish(node.Member.Address);
        await WriteRosterAsync(files, files.Roster! with { IsAddressLocal = wasLocal });
        var choices = new MemberChoices(JoinTarget.Parse($"127.0.0.1:{node.Member.JoinPort}", new('a', 96)), null, null);

        Assert.Equal(chosen, $"{choices.FindAddress(files)}");
        Assert.Equal(node.Member.Address, (choices with { Join = null }).FindAddress(files));
    }

    [Theory]
    [InlineData("10.0.0.4", "10.0.0.9", 0, null)]
    [InlineData("10.0.0.4", "10.0.0.4", 2379, "address of the running machine other")]
    [InlineData("10.0.0.4", "10.0.0.9", 3000, "address of the running machine other")]
    [InlineData("10.0.0.4", "::ffff:10.0.0.4", 3000, null)]
    [InlineData("127.0.0.1", "10.0.0.9", 0, "cannot reach this one")]
    [InlineData("::", "10.0.0.9", 0, "cannot reach this one")]
    [InlineData("0.0.0.0", "10.0.0.9", 0, "cannot reach this one")]
    [InlineData("10.0.0.4", "::ffff:127.0.0.1", 3000, null)]
    [InlineData("::ffff:0.0.0.0", "10.0.0.9", 0, "cannot reach this one")]
    public void An_address_must_lead_to_no_other_machine(string wanted, string caller, int portOfOther, string? refusal)
    {
        Host[] running = portOfOther == 0 ? [] : [new("other", wanted, portOfOther, "")];

        Assert.Matches(refusal ?? "^$", AddressRule.Refuse(new("new", wanted, 2379, ""), IPAddress.Parse(caller), running) ?? "");
    }

    [Theory]
    [InlineData("fd61::2 10.0.0.1", "fd61::2", "10.0.0.1")]
    [InlineData("fd61::2 fd61::1", "fd61::1", "fd61::1")]
    [InlineData("fd61::2", "fe80::1", "fd61::2")]
    [InlineData("", "fe80::1", "127.0.0.1")]
    public void A_host_without_IPv4_takes_its_IPv6_address(string all, string ofRoute, string chosen)
    {
        var addresses = all.Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(IPAddress.Parse);

        Assert.Equal(chosen, $"{LocalAddress.Choose([.. addresses], IPAddress.Parse(ofRoute))}");
    }

    /// <summary>The spare copy would undo the change.</summary>
    private static Task WriteRosterAsync(ClusterDirectory files, RosterFile roster)
    {
        File.Delete(Path.Combine(files.Location, SpareCopy.FileName));
        return File.WriteAllTextAsync(files.RosterPath, roster.ToJson(), Cancel);
    }

    private static NodeRequest At(NodeRequest node, string address) =>
        node with { Member = node.Member with { Address = IPAddress.Parse(address) } };
}
