using Coreutil.Cluster.Access;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Access;

// docs/reference/faults.md, "A member that is far behind", with real members and TLS.
public sealed class MissedMembersTests : IAsyncDisposable
{
    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    [SlowTest]
    public async Task A_member_follows_a_leader_whose_machine_has_joined_while_it_was_down()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        await _nodes.JoinAsync(first, "b");
        var behind = await _nodes.JoinAsync(first, "c");
        await _nodes.StopAsync(behind);
        using var newest = StoreOf(await _nodes.JoinAsync(first, "d"));
        string leader = await newest.Members!.IdentifyAsync(Cancel);
        await newest.Members.MoveLeaderAsync(leader, Cancel);

        using var store = StoreOf(await _nodes.StartAsync(_nodes.Request("c")));

        await UntilAsync(() => FollowsAsync(store, leader));
    }

    [Fact]
    public async Task A_member_is_missed_until_the_own_roster_has_its_key_or_has_removed_the_one_that_named_it()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var second = await _nodes.JoinAsync(first, "b");
        var (asked, own) = (HostOf(first), HostOf(second));
        var later = own with { Id = new('f', 32), Key = Convert.ToBase64String("later"u8), Port = 1 };
        using var store = StoreOf(first);
        await store.Roster.WriteAsync(later, Cancel);
        var files = new ClusterDirectory(second.DataDirectory);
        var missed = new MissedMembers(files.Roster!, files.Tls, listSeen: () => [asked]);
        var removed = HostState.Removed;

        Assert.Empty(await UpdateAsync(hasLeader: true, asked, own));
        Assert.Empty(await UpdateAsync(hasLeader: false, asked with { State = removed }, own));
        Assert.Equal([later.Id], await UpdateAsync(hasLeader: false, asked, own));
        Assert.Equal([later.Id], await UpdateAsync(hasLeader: true, asked, own));
        Assert.Empty(await UpdateAsync(hasLeader: true, asked, own, later with { State = removed }));

        await UpdateAsync(hasLeader: false, asked, own);
        await _nodes.StopAsync(first);
        Assert.Equal([later.Id], await UpdateAsync(hasLeader: true, asked, own));
        Assert.Empty(await UpdateAsync(hasLeader: true, asked with { State = removed }, own));

        async Task<string[]> UpdateAsync(bool hasLeader, params Host[] known)
        {
            await missed.UpdateAsync(new(known, isClosed: true), hasLeader, Cancel);
            return [.. missed.Roster.Hosts.Keys];
        }
    }

    private static Host HostOf(NodeRequest node) => new ClusterDirectory(node.DataDirectory).Roster!.Own;

    private static async Task<bool> FollowsAsync(ClusterStore store, string leader)
    {
        try
        {
            return (await store.Members!.LeaderAsync(Cancel)).IdText == leader;
        }
        catch (Exception failure) when (failure is EtcdApiException or EtcdUnavailableException)
        {
            return false;
        }
    }
}
