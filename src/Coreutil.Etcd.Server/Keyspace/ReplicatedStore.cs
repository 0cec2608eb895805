using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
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
            return StoreResult.Refused(full);
        }

        return StoreResult.Of(await loop.ProposeAsync(QueueOrder.Marked(command, View), cancel));
    }

    /// <summary>Changes the members. A timeout is reported as for a command.</summary>
    public async Task<StoreResult> ProposeAsync(MembershipChangeKind kind, Member member, CancellationToken cancel) =>
        StoreResult.Of(await loop.ProposeAsync(kind, member, cancel));

    /// <summary>
    /// Returns null when <see cref="View"/> has every write that was acknowledged before the call, or an error after a timeout.
    /// </summary>
    public async Task<EtcdError?> ReadIndexAsync(CancellationToken cancel) =>
        await loop.ReadIndexAsync(cancel) is { } failure ? StoreResult.Of(ProposalResult.Failed(failure)).Outcome.Refusal : null;
}
