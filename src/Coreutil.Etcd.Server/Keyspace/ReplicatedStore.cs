using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>The store as request handlers see it. Reads use this member's copy, and changes go through the consensus loop.</summary>
internal sealed class ReplicatedStore(ConsensusLoop loop, StoreStateMachine machine, long quotaBytes)
{
    public ConsensusLoop Loop => loop;

    /// <summary>The store with all entries that this member has applied.</summary>
    public StoreView View => machine.Store.View;

    public MemberMemory Memory => machine.Memory;

    public WatchHub V3Watches => machine.V3Watches;

    /// <inheritdoc cref="StoreStateMachine.LeaderMissed"/>
    public CancellationToken LeaderMissed => machine.LeaderMissed;

    /// <inheritdoc cref="StoreStateMachine.Format2Index"/>
    public ulong Format2Index => machine.Format2Index;

    /// <summary>Applies to every command that is proposed on this member.</summary>
    public StoreQuota Quota { get; } = new(machine.Store, quotaBytes);

    /// <summary>
    /// Returns when this member has applied the command. Returns a refusal if the store is full or the time limit has passed.
    /// </summary>
    public async Task<StoreResult> ProposeAsync(StoreCommand command, CancellationToken cancel)
    {
        if (Quota.Refuse(command) is { } full)
        {
            return StoreResult.Refused(full, isNotApplied: true);
        }

        using var room = await TakeRoomAsync(CostOf(command), cancel);
        if (room is null)
        {
            return StoreResult.Refused(WriteBudget.NoRoom, isNotApplied: true);
        }

        return StoreResult.Of(await loop.ProposeAsync(QueueOrder.Marked(command, View), cancel));
    }

    /// <summary>Gives all members the default quota for imported keys. Returns the refusal, or null.</summary>
    public async Task<EtcdError?> BeginImportAsync(CancellationToken cancel) =>
        Quota.HasImported ? null : (await ProposeAsync(StoreQuota.MarkImport(loop.Time.GetUtcNow()), cancel)).Outcome.Refusal;

    /// <summary>Waits until the heap has room for a write. Returns null if it has none.</summary>
    /// <param name="cost">0 for a write that adds nothing to the store.</param>
    public ValueTask<WriteBudget.Share?> TakeRoomAsync(long cost, CancellationToken cancel)
    {
        // The change in the history, the event of v2, and the copied pages.
        const long DeleteOverhead = 100;
        var v3 = View.V3;
        long large = Memory.Gauge.Limit / 16;

        // No compaction drops the last revision, so the keys of a large delete stay until the next write.
        bool freesHistory = v3 is not null && v3.History.Bytes > large && v3.History[^1].After is null && cost < large;
        if (cost == 0 || freesHistory)
        {
            return new(default(WriteBudget.Share));
        }

        return Memory.Writes.TakeAsync(cost, DeleteOverhead * (v3?.Keys.Count ?? 0), cancel);
    }

    /// <summary>Changes the members. A timeout is reported as for a command.</summary>
    public async Task<StoreResult> ProposeAsync(MembershipChangeKind kind, Member member, CancellationToken cancel) =>
        StoreResult.Of(await loop.ProposeAsync(kind, member, cancel));

    /// <summary>
    /// Returns null when <see cref="View"/> has every write that was acknowledged before the call, or an error after a timeout.
    /// </summary>
    public async Task<EtcdError?> ReadIndexAsync(CancellationToken cancel) =>
        await loop.ReadIndexAsync(cancel) is { } failure ? StoreResult.Of(ProposalResult.Failed(failure)).Outcome.Refusal : null;

    private long CostOf(StoreCommand command)
    {
        // The refusal of a comparison has the present value as text, and then as JSON.
        const long RefusalFactor = 6;
        var compared = command.PrevValue.Length > 0 ? View.Root(command.Space).Find(KeyPath.Parse(command.Key).Components) : null;
        long ofRefusal = compared is null || compared.Content == command.PrevValue ? 0 : RefusalFactor * compared.Content.Length;
        bool isDelete = command.Action is StoreAction.Delete or StoreAction.CompareAndDelete;
        if (isDelete || command.IsRefresh || command.Space == StoreSpace.Cluster)
        {
            return ofRefusal;
        }

        return ofRefusal + WriteBudget.CostOf(command.Key.Length + command.Value.Length, command.Key.AsSpan().Count('/'));
    }
}
