using System.Collections.Immutable;
using Coreutil.Etcd.Server.Membership;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Consensus;

/// <summary>The outcome of an applied entry, and the origin of its request.</summary>
internal sealed record AppliedEntry(RequestOrigin Origin, StoreOutcome Outcome)
{
    /// <summary>The membership change that was made. The core and the transport must follow it.</summary>
    public MembershipChange? Change { get; init; }

    public MembershipRefusal? Refusal { get; init; }
}

/// <summary>Applies committed entries to the store, and passes the resulting events to the watchers.</summary>
internal sealed class EntryApplier(KeyStore store, WatcherHub watchers, StoreStatistics statistics, ClusterClock clock)
{
    public KeyStore Store => store;

    public ClusterClock Clock => clock;

    public WatcherHub Watchers => watchers;

    /// <summary>Called for each mark in the log, with its raft index and the store at that position.</summary>
    public Action<ulong, StoreView>? OnMark { get; set; }

    public StoreSnapshot TakeSnapshot(LogPosition position) => new(position, store.View, watchers.Newest(StoreSnapshot.HistoryWindow));

    /// <summary>Replaces the store with a snapshot from the leader. All watches end, because this member does not know the skipped events.</summary>
    public void Restore(StoreSnapshot snapshot)
    {
        store.Restore(snapshot.View);
        clock.Follow(store.TimeShift);
        watchers.Restore(snapshot.HistoryStartsAfter, snapshot.History);
    }

    /// <summary>Null for the empty entry with which a leader starts its term.</summary>
    public AppliedEntry? Apply(Entry entry) => entry.Kind switch
    {
        EntryKind.Command => ApplyCommand(entry),
        EntryKind.MembershipChange => ApplyChange(MembershipChange.Decode(entry.Payload)),
        _ => null,
    };

    private AppliedEntry ApplyCommand(Entry entry)
    {
        var (origin, proposed) = StoreCommandCodec.Decode(entry.Payload);
        var command = proposed.InTimeMovedBy(store.TimeShift);
        clock.Observe(command.Now);
        var outcome = store.Apply(command);
        if (command.Action == StoreAction.MoveTime)
        {
            clock.Follow(store.TimeShift);
        }
        else if (command.Action == StoreAction.Mark)
        {
            OnMark?.Invoke(entry.Index, store.View);
        }

        statistics.Count(command, outcome);
        Publish(outcome);
        return new AppliedEntry(origin, outcome);
    }

    private AppliedEntry ApplyChange(MembershipChange change)
    {
        var record = MembershipRecord.Of(change);
        if (Cluster.Refuse(store.View, record) is { } refusal)
        {
            return new AppliedEntry(record.Origin, new StoreOutcome([], null, store.View.Index)) { Refusal = refusal };
        }

        var outcome = new StoreOutcome([], null, store.View.Index);
        // These records carry a fixed time, so that all members write the same data.
        foreach (var command in Cluster.Commands(store.View, record, DateTimeOffset.UnixEpoch).ToImmutableArray())
        {
            outcome = store.Apply(command);
            Publish(outcome);
        }

        return new AppliedEntry(record.Origin, outcome) { Change = change };
    }

    private void Publish(StoreOutcome outcome)
    {
        foreach (var occurred in outcome.Events)
        {
            watchers.Publish(occurred);
        }
    }
}
