using System.Collections.Immutable;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.V2;

/// <summary>
/// The store as the consensus loop sees it. It applies committed entries, and passes the resulting events to the watchers.
/// </summary>
internal sealed class StoreStateMachine : IStateMachine
{
    private readonly ExpirySchedule _expiry;
    private (StoreNode? Records, FormatRange Formats) _common;

    /// <param name="isStartOfFormat2">The last command that <paramref name="start"/> covers has format 2.</param>
    public StoreStateMachine(StoreSnapshot start, EventWindow history, TimeProvider time, bool isStartOfFormat2 = false)
    {
        Format2Index = isStartOfFormat2 ? start.View.Index : 0;
        Store = new KeyStore(start.View);
        Watchers = new WatcherHub(history, start.HistoryStartsAfter, start.History);
        Clock = new ClusterClock(time, Store.TimeShift);
        _expiry = new ExpirySchedule(Store, Clock);
    }

    public KeyStore Store { get; }

    public WatcherHub Watchers { get; }

    public ClusterClock Clock { get; }

    public StoreStatistics Statistics { get; } = new();

    /// <summary>Called for each mark in the log, with its raft index and the store at that position.</summary>
    public Action<ulong, StoreView>? OnMark { get; set; }

    /// <summary>
    /// The store's index after the last command of format 2, or 0. Release d8eabb7 has made all changes up to this index.
    /// </summary>
    public ulong Format2Index { get; private set; }

    public long Bytes => Store.View.Bytes;

    public ImmutableArray<Member> Members => ClusterRecords.Members(Store.View);

    public FormatRange CommonCommandFormats
    {
        get
        {
            // Each write asks, so the members' records are parsed only when they have changed.
            if (!ReferenceEquals(_common.Records, Store.View.Cluster))
            {
                _common = (Store.View.Cluster, ClusterRecords.CommonCommandFormats(Store.View));
            }

            return _common.Formats;
        }
    }

    public object Apply(ulong raftIndex, CommandEnvelope command)
    {
        var decoded = StoreCommandCodec.Read(command).InTimeMovedBy(Store.TimeShift);
        Clock.Observe(decoded.Now);
        var outcome = Store.Apply(decoded);
        if (decoded.Action == StoreAction.MoveTime)
        {
            Clock.Follow(Store.TimeShift);
        }
        else if (decoded.Action == StoreAction.Mark)
        {
            OnMark?.Invoke(raftIndex, Store.View);
        }

        if (command.Format == CommandEnvelope.FormatWithoutShift)
        {
            Format2Index = outcome.Index;
        }

        Statistics.Count(decoded, outcome);
        Publish(outcome);
        return outcome;
    }

    public MembershipRefusal? Apply(MembershipRecord change)
    {
        if (ClusterRecords.Refuse(Store.View, change) is { } refusal)
        {
            return refusal;
        }

        Record(change);
        return null;
    }

    /// <summary>Writes a membership change to the store without asking the rules.</summary>
    public void Record(MembershipRecord change)
    {
        // These records carry a fixed time, so that all members write the same data.
        foreach (var command in ClusterRecords.Commands(Store.View, change, DateTimeOffset.UnixEpoch))
        {
            Record(command);
        }
    }

    /// <summary>Applies a command that is not in the log.</summary>
    public void Record(StoreCommand command) => Publish(Store.Apply(command));

    public ICommand? TakeDueCommand() => _expiry.TryTake();

    public ISnapshot TakeSnapshot(LogPosition position) =>
        new StoreSnapshot(position, Store.View, Watchers.Newest(StoreSnapshot.HistoryWindow));

    public ISnapshot ReadSnapshot(LogPosition position, Stream content) => SnapshotCodec.Read(position, content);

    /// <summary>All watches end, because this member does not know the skipped events.</summary>
    public void Restore(ISnapshot snapshot)
    {
        var restored = (StoreSnapshot)snapshot;
        Store.Restore(restored.View);
        Clock.Follow(Store.TimeShift);
        Watchers.Restore(restored.HistoryStartsAfter, restored.History);
    }

    public int EndWatches()
    {
        int count = Watchers.Count;
        Watchers.EndAll();
        return count;
    }

    private void Publish(StoreOutcome outcome)
    {
        foreach (var occurred in outcome.Events)
        {
            Watchers.Publish(occurred);
        }
    }
}
