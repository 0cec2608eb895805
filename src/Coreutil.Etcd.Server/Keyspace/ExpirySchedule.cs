using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.V2;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>
/// Decides when a leader proposes to expire keys. Expiry is an ordinary command. It is proposed only when a key is due, so an idle store writes nothing.
/// A leader also moves the cluster's time to the date of its machine. All deadlines move with it, so every key keeps its remaining time.
/// </summary>
internal sealed class ExpirySchedule(KeyStore store, ClusterClock clock)
{
    /// <summary>Upstream etcd's interval. A key outlives its TTL by at most this interval and one commit (etcd.md §1.8).</summary>
    private static readonly TimeSpan _interval = TimeSpan.FromMilliseconds(500);

    private static readonly TimeSpan _tolerableDifference = TimeSpan.FromSeconds(1);

    /// <summary>How long a proposed move may take to be applied before the leader proposes another one.</summary>
    private static readonly TimeSpan _pauseBetweenMoves = TimeSpan.FromSeconds(10);

    private long? _checkedAt;
    private long? _movedAt;

    /// <summary>Returns the command that is due, or null.</summary>
    public StoreCommand? TryTake()
    {
        if (IsWithin(_interval, _checkedAt))
        {
            return null;
        }

        _checkedAt = clock.GetTimestamp();
        var (now, date) = (clock.GetUtcNow(), clock.MachineDate);
        if ((date - now).Duration() > _tolerableDifference && !IsWithin(_pauseBetweenMoves, _movedAt))
        {
            _movedAt = _checkedAt;
            return new StoreCommand(StoreAction.MoveTime, "/", now) { Deadline = date };
        }

        if (store.NextDeadline is not { } deadline || deadline > now)
        {
            return null;
        }

        // One command expires a limited number of keys. Check again at the next tick for the rest.
        _checkedAt = null;
        return new StoreCommand(StoreAction.Expire, "/", now);
    }

    private bool IsWithin(TimeSpan span, long? since) => since is { } timestamp && clock.GetElapsedTime(timestamp) < span;
}
