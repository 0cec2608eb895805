using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Registry;

/// <summary>
/// Watches the assignment of this machine, and thereby knows whether the store answers. An upstream engine writes no assignments. The agent then reads the
/// whole registry, as upstream's agent does.
/// </summary>
public sealed class AssignmentWatch(IKeysApi keys, RegistryKeys paths, string machineId, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(15);
    private readonly Lock _lock = new();
    private TaskCompletionSource _changed = Waiting.NewSignal();
    private Assignment? _assignment;
    private RegistryLayout? _layout;

    // False after an outage until the lease was read again. The assignment in the store may be outdated until then.
    private bool _isEngineSeen;
    private bool _isLive;
    private bool _isBeating = true;
    private long _waitingSince = time.GetTimestamp();
    private long _beatAt = time.GetTimestamp();
    private bool _isReplaced;

    /// <summary>True if the store answers: the watch is connected, and this machine's heartbeats succeed.</summary>
    public bool IsLive
    {
        get
        {
            lock (_lock)
            {
                return _isLive && _isBeating;
            }
        }
    }

    /// <summary>True if the watch is connected. If the network drops all packets, this stays true for half a minute.</summary>
    public bool IsWatching
    {
        get
        {
            lock (_lock)
            {
                return _isLive;
            }
        }
    }

    /// <summary>The time since the last successful heartbeat was sent. The store measures the expiry of the machine's object from the same moment.</summary>
    public TimeSpan SinceBeat
    {
        get
        {
            lock (_lock)
            {
                return time.GetElapsedTime(_beatAt);
            }
        }
    }

    /// <summary>True if another machine with the same ID is registered and runs the units of this one.</summary>
    public bool IsReplaced
    {
        get
        {
            lock (_lock)
            {
                return _isReplaced;
            }
        }
    }

    /// <summary>The assignment in the store, whether it is valid or not.</summary>
    public Assignment? Assignment
    {
        get
        {
            lock (_lock)
            {
                return _assignment;
            }
        }
    }

    /// <summary>The orders that the agent must follow.</summary>
    public Orders Orders
    {
        get
        {
            lock (_lock)
            {
                return (_layout?.HasAssignments(), _assignment) switch
                {
                    (true, { } assignment) => _isEngineSeen ? new Orders.Assigned(assignment) : new Orders.Awaited(),
                    (false, _) => new Orders.FromRegistry(),

                    // A coreutil engine will write an assignment soon. Without any engine, the agent can only use the registry.
                    _ => time.GetElapsedTime(_waitingSince) < _patience ? new Orders.Awaited() : new Orders.FromRegistry(),
                };
            }
        }
    }

    /// <summary>The disk of this machine. An assignment for another one does not count.</summary>
    public string? Disk { get; init; }

    /// <summary>
    /// The layout of the keys that this machine writes. Without assignments, an upstream fleetd may read them. A machine that has only lost
    /// its own assignment keeps the engine's layout, because states with a short TTL would expire while their units still run.
    /// </summary>
    public RegistryLayout Layout =>
        Orders is Orders.FromRegistry && _layout != RegistryLayout.Native ? RegistryLayout.Original : RegistryLayout.Native;

    /// <summary>Completes with the next change of any property above.</summary>
    public Task Changed
    {
        get
        {
            lock (_lock)
            {
                return _changed.Task;
            }
        }
    }

    /// <summary>
    /// True if the store answers, and no heartbeat is overdue. One is due after half the TTL, and may need as long again to fail.
    /// </summary>
    public bool HasRecentBeat(TimeSpan agentTtl) => IsLive && SinceBeat < agentTtl * 0.6;

    /// <summary>Reports the holder of the lease. Null: nobody holds it.</summary>
    public void OnEngineSeen(LeaseHolder? holder)
    {
        lock (_lock)
        {
            if (holder?.Layout is { } layout && (_layout, _isEngineSeen) != (layout, true))
            {
                _waitingSince = _layout == layout ? _waitingSince : time.GetTimestamp();
                (_layout, _isEngineSeen) = (layout, true);
                Signal();
            }
        }
    }

    /// <summary>Reports a successful heartbeat.</summary>
    /// <param name="sentAt">The clock's timestamp when the heartbeat was sent.</param>
    public void OnBeat(long sentAt)
    {
        lock (_lock)
        {
            _beatAt = sentAt;
            SetBeating(isBeating: true, isReplaced: false);
        }
    }

    /// <summary>Reports a failed heartbeat.</summary>
    /// <param name="isReplaced">Another machine uses this ID.</param>
    public void OnBeatLost(bool isReplaced = false)
    {
        lock (_lock)
        {
            SetBeating(isBeating: false, isReplaced);
        }
    }

    public async Task RunAsync(CancellationToken cancel)
    {
        await foreach (var change in new KeyWatcher(keys, time) { IsQuorum = true }.WatchAsync(paths.Assignment(machineId), cancel))
        {
            switch (change)
            {
                case KeyChange.Listed listed:
                    Set(listed.Root?.Value, isNew: false);
                    break;
                case KeyChange.Happened { Events: [.., var happened] }:
                    Set(happened.IsRemoval ? null : happened.Node.Value, isNew: true);
                    break;
                case KeyChange.Interrupted interrupted:
                    SetLost(interrupted.Cause);
                    break;
                default:
                    throw new InvalidOperationException("unknown change");
            }
        }
    }

    /// <param name="text">The value of the assignment's key.</param>
    /// <param name="isNew">The value was written just now. So an engine writes assignments, even if the lease was not read yet.</param>
    private void Set(string? text, bool isNew)
    {
        lock (_lock)
        {
            var assignment = text is null ? null : RegistryJson.ReadAssignment(text);
            assignment = assignment?.Disk is null || assignment.Disk == Disk ? assignment : null;
            if (!_isLive || (assignment is null && _assignment is not null))
            {
                _waitingSince = time.GetTimestamp();
            }

            if (isNew && assignment is not null && !_isEngineSeen)
            {
                (_layout, _isEngineSeen) = (RegistryLayout.Native, true);
            }

            _assignment = assignment;
            _isLive = true;
            Signal();
        }
    }

    private void SetLost(Exception cause)
    {
        lock (_lock)
        {
            if (!_isLive)
            {
                return;
            }

            _isLive = false;
            _isEngineSeen = false;
            Signal();
        }

        log.StoreLost(cause.Message);
    }

    private void SetBeating(bool isBeating, bool isReplaced)
    {
        if ((_isBeating, _isReplaced) != (isBeating, isReplaced))
        {
            (_isBeating, _isReplaced) = (isBeating, isReplaced);
            _isEngineSeen &= isBeating;
            Signal();
        }
    }

    private void Signal()
    {
        _changed.SetResult();
        _changed = Waiting.NewSignal();
    }
}

/// <summary>The source of the agent's orders.</summary>
public abstract record Orders
{
    private Orders()
    {
    }

    public sealed record Assigned(Assignment Assignment) : Orders;

    /// <summary>An assignment should arrive soon. Until then the agent changes nothing.</summary>
    public sealed record Awaited : Orders;

    public sealed record FromRegistry : Orders;
}
