using System.Collections.Immutable;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>
/// The store as the consensus loop sees it. It applies committed entries, and passes the resulting events to the watchers.
/// </summary>
#pragma warning disable CA1001 // A source without a timer holds nothing to dispose.
internal sealed class StoreStateMachine : IStateMachine
#pragma warning restore CA1001
{
    private readonly ExpirySchedule _expiry;
    private readonly V3Upkeep _upkeep;
    private (StoreNode? Records, FormatRange Formats) _common;
    private CancellationTokenSource _leaderMissed = new();
    private bool _hasV3Turn;

    /// <param name="isStartOfFormat2">The last command that <paramref name="start"/> covers has format 2.</param>
    /// <param name="revisionBytes">The budget for the history of the v3 API.</param>
    public StoreStateMachine(
        StoreSnapshot start, EventWindow history, TimeProvider time, bool isStartOfFormat2 = false, long revisionBytes = long.MaxValue,
        MemberMemory? memory = null)
    {
        Memory = memory ?? new(ProcessHeap.Instance, time, NullLogger.Instance);
        Format2Index = isStartOfFormat2 ? start.View.Index : 0;
        Store = new KeyStore(start.View);
        Watchers = new WatcherHub(history, start.HistoryStartsAfter, start.History);
        Clock = new ClusterClock(time, Store.TimeShift);
        _expiry = new ExpirySchedule(Store, Clock);
        _upkeep = new V3Upkeep(Clock, revisionBytes, Memory.Gauge);
        V3Watches = new WatchHub(start.View.V3);
    }

    public KeyStore Store { get; }

    public MemberMemory Memory { get; }

    public WatcherHub Watchers { get; }

    public WatchHub V3Watches { get; }

    /// <summary>Cancelled at the next time that this member has had no leader for long, so that it receives no events.</summary>
    public CancellationToken LeaderMissed => Volatile.Read(ref _leaderMissed).Token;

    public ClusterClock Clock { get; }

    public StoreStatistics Statistics { get; } = new();

    /// <summary>Called for each mark in the log, with its raft index and the store at that position.</summary>
    public Action<ulong, StoreView>? OnMark { get; set; }

    /// <summary>
    /// The store's index after the last command of format 2, or 0. Release d8eabb7 has made all changes up to this index.
    /// </summary>
    public ulong Format2Index { get; private set; }

    public long Bytes => Store.View.Bytes + (Store.View.V3?.History.Bytes ?? 0);

    public long Steps => Store.Steps.Count;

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
        // The entry of the log, the event, and the copied pages of the trees.
        const int Overhead = 512;
        var (before, keysBefore) = (Bytes, Store.View.Bytes);
        object outcome = command.Format >= V3Command.Format ? ApplyV3(command) : ApplyV2(raftIndex, command);
        Memory.Gauge.CountChange(Overhead + Math.Max(command.Body.Length, Math.Abs(Bytes - before)));

        // A delete of v3 only moves its keys into the history, but its events need memory.
        Memory.Gauge.CountAllocation(Math.Max(0, keysBefore - Store.View.Bytes));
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

    public bool IsKeptLearner(ulong id) => ClusterRecords.IsKeptLearner(Store.View, id);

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
    public void Record(StoreCommand command) => Publish(Store.Apply(command).Events);

    public ICommand? TakeDueCommand(ulong term)
    {
        // While one kind of work needs many commands, the other one gets every second tick.
        _hasV3Turn = !_hasV3Turn;
        return _hasV3Turn ? TakeOfV3() ?? _expiry.TryTake() : _expiry.TryTake() ?? TakeOfV3();

        ICommand? TakeOfV3() => Store.View.V3 is { } view ? _upkeep.TryTake(view, Bytes, term) : null;
    }

    public ISnapshot TakeSnapshot(LogPosition position) =>
        new StoreSnapshot(position, Store.View, Watchers.Newest(StoreSnapshot.HistoryWindow));

    public ISnapshot ReadSnapshot(LogPosition position, Stream content) => SnapshotCodec.Read(position, content);

    public bool HasRoomBeside(long fileBytes)
    {
        // The smallest keys take this many times their size in a file.
        const int MostGrowth = 8;
        return Bytes < Memory.Gauge.Limit / 16 || Bytes + (MostGrowth * fileBytes) < Memory.Gauge.Limit / 2;
    }

    public void Restore(ISnapshot snapshot)
    {
        var restored = (StoreSnapshot)snapshot;
        long replaced = Bytes;
        Store.Restore(restored.View);
        Follow(restored);
        Memory.Gauge.CountChange(replaced);
    }

    public void Replace(Func<ISnapshot> read)
    {
        var restored = StoreSnapshot.Empty;
        Memory.Answers.EndAll();
        V3Watches.Release();
        Store.Replace(() =>
        {
            Memory.Gauge.Collect();
            restored = (StoreSnapshot)read();
            return restored.View;
        });
        Follow(restored);
    }

    public int EndWatches()
    {
        int count = Watchers.Count;
        Watchers.EndAll();
        _ = Interlocked.Exchange(ref _leaderMissed, new()).CancelAsync();
        return count;
    }

    /// <summary>All watches of v2 end, because this member does not know the skipped events.</summary>
    private void Follow(StoreSnapshot restored)
    {
        Clock.Follow(Store.TimeShift);
        Watchers.Restore(restored.HistoryStartsAfter, restored.History);
        if (restored.View.V3 is { } v3)
        {
            V3Watches.Restore(v3);
        }
    }

    private StoreOutcome ApplyV2(ulong raftIndex, CommandEnvelope command)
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
        Publish(outcome.Events);
        return outcome;
    }

    private V3Outcome ApplyV3(CommandEnvelope command)
    {
        var now = command.Time.Date + (Store.TimeShift - command.Time.Shift);
        Clock.Observe(now);
        var decoded = V3Command.Read(command.Body.Span);
        var outcome = Store.Apply(decoded, now);
        if (decoded is V3Command.Import)
        {
            // Imported keys are not in the history, so the open watches must find that they have missed something.
            V3Watches.Restore(Store.View.V3!);
        }

        Publish(outcome.Events);
        return outcome;
    }

    private void Publish(IEnumerable<StoreEvent> events)
    {
        foreach (var occurred in events)
        {
            Watchers.Publish(occurred);
            Store.Steps.Step();
        }

        if (Store.View.V3 is { } v3)
        {
            V3Watches.Publish(v3);
        }
    }
}
