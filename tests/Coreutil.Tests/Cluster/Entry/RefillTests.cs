using Coreutil.Applets.Node;
using Coreutil.Cluster;
using Coreutil.Cluster.Node;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Hosts;
using Coreutil.Tests.Applets.Fleetd;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Entry;

// docs/reference/faults.md, "A damaged file".
public sealed class RefillTests : IAsyncDisposable
{
    private readonly TestNodes _nodes = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Fact]
    [SlowTest]
    public async Task A_member_refills_itself_after_each_kind_of_loss_and_keeps_its_machine()
    {
        var (first, second, third) = await FormAsync();

        await AssertRefillsAsync(first, witness: second, () => Directory.Delete(MemberOf(first), recursive: true), "it has no data");
        await AssertRefillsAsync(second, witness: first, () => FlipLog(second), $"the old data is in {MemberOf(second)}.old-1");

        await _nodes.StopAsync(third);
        PrivateFiles.CopyAll(MemberOf(third), $"{MemberOf(third)}.older");
        await _nodes.StartAsync(third);
        await AssertRefillsAsync(third, witness: first, GoBack, "its log lacks entries that it had acknowledged");
        await AssertRefillsAsync(third, witness: first, GoBack, "its data is from before its last refill");

        void GoBack()
        {
            Directory.Delete(MemberOf(third), recursive: true);
            PrivateFiles.CopyAll($"{MemberOf(third)}.older", MemberOf(third));
        }
    }

    [Fact]
    [SlowTest]
    public async Task Without_a_majority_nothing_changes_and_a_later_start_refills_also_after_an_interruption()
    {
        var (first, second, third) = await FormAsync();
        await _nodes.StopAsync(third);
        await _nodes.StopAsync(second);
        FlipLog(third);

        string restore = $"'coreutil node --data-dir {third.DataDirectory} restore'";
        Assert.Matches($"CRC mismatch.* no majority of them.*{restore}", await RefuseAsync(third));
        Assert.False(Directory.Exists($"{MemberOf(third)}.old-1"));

        // An interrupted refill has moved the data, and has removed the member.
        await _nodes.StartAsync(second);
        using var store = StoreOf(first);
        var entry = await ReadEntryAsync(first, third);
        Directory.Move(MemberOf(third), $"{MemberOf(third)}.old-1");
        await store.Roster.WriteAsync(entry with { MemberId = null }, Cancel);
        await store.Members!.RemoveAsync(entry.MemberId!, Cancel);
        await _nodes.StartAsync(third);

        await AwaitNewVoterAsync(first, third, entry);
    }

    [Fact]
    public async Task Neither_a_copy_of_a_running_machine_nor_a_removed_one_refills_itself()
    {
        var (first, _, third) = await FormAsync();
        var entry = await ReadEntryAsync(first, third);
        var copy = _nodes.Request("copy");
        copy = copy with { Member = third.Member with { RootSocket = copy.Member.RootSocket } };
        PrivateFiles.CopyAll($"{third.DataDirectory}/cluster", $"{copy.DataDirectory}/cluster");
        File.Copy($"{third.DataDirectory}/machine-id", $"{copy.DataDirectory}/machine-id");

        Assert.Contains("another program answers", await RefuseAsync(copy), StringComparison.Ordinal);
        Assert.Equal(entry, await ReadEntryAsync(first, third));

        await _nodes.StopAsync(third);
        FlipLog(third);
        using var store = StoreOf(first);
        await store.Members!.RemoveAsync(entry.MemberId!, Cancel);

        await RefuseAsync(third);
        Assert.Equal(2, (await store.Members.ListAsync(Cancel)).Length);
    }

    private static string MemberOf(NodeRequest node) => $"{node.DataDirectory}/etcd/member";

    private static void FlipLog(NodeRequest node)
    {
        string segment = Directory.GetFiles($"{MemberOf(node)}/wal", "*.wal").Single();
        byte[] bytes = File.ReadAllBytes(segment);
        int middle = Array.FindLastIndex(bytes, one => one != 0) / 2;

        // The zeros between the batches have no meaning.
        bytes[Array.FindIndex(bytes, middle, one => one != 0)] ^= 1;
        File.WriteAllBytes(segment, bytes);
    }

    private static async Task<string> RefuseAsync(NodeRequest node)
    {
        var log = new SharedText();
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        limit.CancelAfter(TimeSpan.FromMinutes(1));
        Assert.True(await NodeCommand.RunAsync(Context(TextWriter.Null, log), node, limit.Token) == 1, log.ToString());
        TestContext.Current.TestOutputHelper!.WriteLine(log.ToString());
        return log.ToString();
    }

    private static async Task<Host> ReadEntryAsync(NodeRequest witness, NodeRequest node)
    {
        using var store = StoreOf(witness);
        Host? entry = null;
        await UntilAsync(async () =>
        {
            try
            {
                entry = (await store.Roster.ReadMembersAsync(isQuorum: true, Cancel)).Members.Single(host => host.Id == IdOf(node));
                return entry.MemberId is not null;
            }
            catch (EtcdUnavailableException)
            {
                return false;
            }
        });
        return entry!;
    }

    private static async Task AwaitNewVoterAsync(NodeRequest witness, NodeRequest node, Host before)
    {
        using var store = StoreOf(witness);
        await UntilAsync(async () => (await ReadEntryAsync(witness, node)).MemberId != before.MemberId);
        var after = await ReadEntryAsync(witness, node);
        await UntilAsync(async () => (await store.Members!.ListVotersAsync(Cancel)).Any(voter => voter.IdText == after.MemberId));
        Assert.Equal(before, after with { MemberId = before.MemberId });
        Assert.Equal(3, (await store.Members!.ListAsync(Cancel)).Length);
    }

    private async Task<(NodeRequest, NodeRequest, NodeRequest)> FormAsync()
    {
        var first = await _nodes.StartAsync(_nodes.Request("a"));
        var (second, third) = (await _nodes.JoinAsync(first, "b"), await _nodes.JoinAsync(first, "c"));
        foreach (var node in (NodeRequest[])[first, second, third])
        {
            await UntilAsync(() => Task.FromResult(new NodeMember(node).Files.OtherMembers.Length == 2));
        }

        return (first, second, third);
    }

    private async Task AssertRefillsAsync(NodeRequest node, NodeRequest witness, Action damage, string reason)
    {
        var before = await ReadEntryAsync(witness, node);
        using var own = StoreOf(node);
        await own.Keys.SetAsync("/acknowledged", reason, new(), Cancel);
        await _nodes.StopAsync(node);
        await ReadEntryAsync(witness, node);
        damage();

        await _nodes.StartAsync(node);

        await Eventually.IsTrueAsync(
            () => _nodes[node].Log.ToString().Contains(reason, StringComparison.Ordinal), _nodes[node].Log.ToString);
        await AwaitNewVoterAsync(witness, node, before);
        using var api = ApiOf(node);
        await api.UntilServingAsync(machine => machine.Id == IdOf(node));
        Assert.Equal(reason, (await own.Keys.GetAsync("/acknowledged", new(IsQuorum: true), Cancel)).Node.Value);
        var note = await own.Keys.GetAsync(own.Paths.Refill(IdOf(node)), new(), Cancel);
        Assert.Contains(reason, note.Node.Value, StringComparison.Ordinal);
    }
}
