using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Heap;

namespace Coreutil.Etcd.Server.V3;

/// <summary>Decides when a leader proposes to end leases, and to compact a history that has outgrown its budget.</summary>
internal sealed class V3Upkeep(ClusterClock clock, long historyBudget, HeapGauge heap)
{
    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(500);

    private (ulong Term, long Timestamp) _led;
    private long _leasesCheckedAt;
    private bool _hasRelieved;
    private (long Revision, long Timestamp) _historyChecked;

    /// <summary>Returns the command that is due, or null.</summary>
    /// <param name="storeBytes">The keys of both APIs, and the history.</param>
    public V3Command? TryTake(V3View view, long storeBytes, ulong term)
    {
        if (term != _led.Term)
        {
            _led = (term, clock.GetTimestamp());
        }

        return (V3Command?)TakeCompaction(view) ?? TakeExpiryOrRelief(view, storeBytes);
    }

    /// <summary>Each can be due at every tick, so they take turns.</summary>
    private V3Command? TakeExpiryOrRelief(V3View view, long storeBytes)
    {
        var relief = FindRelief(view, storeBytes);
        var command = relief is not null && !_hasRelieved ? relief : (V3Command?)TakeExpiry(view) ?? relief;
        _hasRelieved = command is V3Command.Compact;
        return command;
    }

    /// <summary>When memory is needed, a compaction waits for no watcher, and drops a revision that exceeds the budget alone.</summary>
    private V3Command.Compact? FindRelief(V3View view, long storeBytes)
    {
        bool isShort = heap.Is(Pressure.Short);
        long budget = isShort ? Math.Min(historyBudget, heap.Limit / 16) : historyBudget;
        bool isNeeded = isShort || storeBytes - budget > heap.Limit / 3;
        if (!isNeeded || view.History.Bytes <= budget || view.History.CompactedRevision >= view.Revision)
        {
            return null;
        }

        return new(Math.Min(view.History.RevisionToKeep(budget / 4 * 3) + 1, view.Revision));
    }

    /// <summary>It leaves the changes since the last check, so that a watcher that keeps up is never cancelled.</summary>
    private V3Command.Compact? TakeCompaction(V3View view)
    {
        if (clock.GetElapsedTime(_historyChecked.Timestamp) < _interval)
        {
            return null;
        }

        long settled = _historyChecked.Revision;
        _historyChecked = (view.Revision, clock.GetTimestamp());
        if (view.History.Bytes <= historyBudget)
        {
            return null;
        }

        long revision = Math.Min(view.History.RevisionToKeep(historyBudget / 4 * 3), settled);
        return revision > view.History.CompactedRevision ? new(revision) : null;
    }

    private V3Command.ExpireLeases? TakeExpiry(V3View view)
    {
        if (clock.GetElapsedTime(_leasesCheckedAt) < _interval)
        {
            return null;
        }

        var ledFor = clock.GetElapsedTime(_led.Timestamp);
        if (view.Leases.Due(clock.GetUtcNow(), ledFor).Any() || view.Leases.Unstarted.Any())
        {
            // One command ends a limited number of leases, so the next tick looks for the rest.
            return new(ledFor);
        }

        _leasesCheckedAt = clock.GetTimestamp();
        return null;
    }
}
