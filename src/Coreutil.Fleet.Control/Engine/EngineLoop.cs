using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Engine.Runners;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Engine;

/// <summary>
/// Tries to hold the lease. While it holds the lease, it carries out the decisions of <see cref="Schedule"/>, after every change of the registry and at least
/// once per interval. Then it writes the assignment of each machine.
/// </summary>
public sealed class EngineLoop(
    IRegistry registry, EngineLease lease, AssignmentWatch watch, KnownRegistry known, RegistryCare care, EngineSettings settings, EngineMetrics metrics, TimeProvider time, ILogger log)
{
    /// <summary>The version of the protocol between engines, as in upstream fleet.</summary>
    public const int ProtocolVersion = 1;

    /// <summary>The duration of the lease in intervals.</summary>
    public const int LeaseIntervals = 5;

    // The limit of decisions per pass. With it, the first agents do not have to wait for the last of very many decisions.
    private const int LargestPass = 1000;
    private static readonly TimeSpan _patrol = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan _tidyPeriod = TimeSpan.FromSeconds(10);

    // If no other engine takes the lease, the cluster is without one for a while. So that is not tried again at once.
    private static readonly TimeSpan _handoverInterval = TimeSpan.FromMinutes(10);
    private readonly WaitingUnits _waiting = new(log);
    private readonly AssignmentPace _pace = new(settings.LeaseTtl, time);
    private readonly SettlingPeriod _settling = new(registry, EtcdRegistry.LimitSettling(settings.AgentTtl), time);
    private readonly StoreRewinds _rewinds = new(registry, time);
    private readonly OlderEngines _olderEngines = new(registry, time);
    private readonly OperationRunner _operations = new(registry, time, log, settings.Etcd);
    private readonly LateMachines _lateMachines = new(settings.RescheduleGrace, settings.AgentTtl, settings.AgentTtl);
    private readonly FenceWaits _fenceWaits = new(settings);
    private readonly TimeSpan _longestBlindness = settings.LeaseTtl * 2;
    private readonly long _start = time.GetTimestamp();
    private ImmutableSortedDictionary<string, string> _late = ImmutableSortedDictionary<string, string>.Empty;
    private ImmutableHashSet<string> _fencing = [];
    private Planner? _planner;
    private RegistrySnapshot? _decidedFor;
    private ImmutableHashSet<string> _refused = [];
    private long _renewed;
    private long _tidied = time.GetTimestamp();

    // The index of the write of the lease that the mirror must reach next, to show that this leader can see.
    private ulong _awaitedRenewal;

    // The last time when the mirror reached such a write, and the time since when this engine leaves the lease to other machines.
    private long _seen = time.GetTimestamp();
    private long? _restingSince;
    private long? _handedOverAt;
    private string? _handedOverBy;
    private bool _wasLeader;
    private int _leaderships;

    // Counts how often the lease ran out. A frozen store keeps the watch open, so no new listing shows that the machines could not write either.
    private int _lapses;

    // The layout that this leader has published in its lease.
    private RegistryLayout? _layout;

    // Cancels the writes of the current pass when the lease ends.
    private CancellationTokenSource? _leaseEnd;

    public LoopProgress Progress { get; } = new();

    private EngineWrites Writes => field ??= new(registry, KeepLeaseAsync, metrics, log);

    private DataRecorder Data => field ??= new(Writes, time);

    private TimeSpan LeaseLeft => settings.LeaseTtl - time.GetElapsedTime(_renewed);

    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            long seen = registry.Version;
            bool isLeader = false;
            try
            {
                using var pass = Progress.BeginPass();
                isLeader = await TickAsync(cancel);
            }
            catch (Exception refused) when (refused is EtcdException or EtcdUnavailableException or EtcdProtocolException)
            {
                _decidedFor = null;
                log.EngineInterrupted(refused.Message);
            }

            // Check more often while machines are late, because heartbeats also matter then and do not wake this loop. Operations wait for time too.
            var interval = _late.IsEmpty && _fencing.IsEmpty && !_operations.IsBusy ? settings.Interval : settings.Interval / 4;
            await (isLeader ? registry.WaitForChangeAsync(seen, _pace.Shorten(interval), cancel) : RestAsync(cancel));
        }
    }

    /// <summary>Returns why the units of a late machine stay assigned, or null. Only the leader knows it.</summary>
    public string? WhyHeld(string machineId) => _late.GetValueOrDefault(machineId);

    /// <summary>Waits until the lease must be checked again. After an outage this is soon, because the agent needs to know the leader.</summary>
    private async Task RestAsync(CancellationToken cancel)
    {
        long begun = time.GetTimestamp();
        var patrol = _patrol * (0.5 + settings.Random.NextDouble());
        for (var changed = watch.Changed; IsPatrolling; changed = watch.Changed)
        {
            var left = patrol - time.GetElapsedTime(begun);
            if (left <= TimeSpan.Zero)
            {
                return;
            }

            await Waiting.AnyAsync(time, left, cancel, changed);
        }

        await Task.Delay(settings.Interval, time, cancel);
    }

    private bool IsPatrolling => watch is { IsLive: true, Orders: not Orders.Awaited } && (watch.Assignment is { IsStandby: false } || !settings.CanLead);

    private async Task<bool> TickAsync(CancellationToken cancel)
    {
        _rewinds.Look();
        if (!watch.IsLive)
        {
            return false;
        }

        if (!settings.CanLead)
        {
            await lease.LookAsync(cancel);
            watch.OnEngineSeen(lease.Holder);
            return false;
        }

        if (_restingSince is { } since && time.GetElapsedTime(since) < _longestBlindness)
        {
            return false;
        }

        _restingSince = null;
        bool isLeader = await HoldAsync(cancel);
        await _olderEngines.BarAsync(isNeeded: isLeader ? registry.Snapshot.HasNewerUnits : lease.Holder?.IsNative == false, cancel);
        if (!isLeader)
        {
            return false;
        }

        if (!await CanSeeAsync(cancel))
        {
            return !await TryGiveUpAsync(cancel);
        }

        if (ShouldHandOver())
        {
            log.EngineHandsOver();
            (_handedOverAt, _handedOverBy) = (time.GetTimestamp(), lease.Holder?.MachineId);
            await GiveUpAsync(cancel);
            return false;
        }

        // After the end of the lease another engine may decide. Cancel all writes that are not sent by then.
        var left = LeaseLeft;
        if (left <= TimeSpan.Zero)
        {
            log.EngineInterrupted("etcd answered after the end of the lease");
            return true;
        }

        using var limit = new CancellationTokenSource(left, time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(cancel, limit.Token);
        _leaseEnd = limit;
        try
        {
            await PassAsync(either.Token);
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            _decidedFor = null;
            log.EngineInterrupted("the lease ended before all decisions were written");
        }

        return true;
    }

    /// <summary>A renewal compares the index of the previous one, so no other engine can have led since the pass began.</summary>
    private async Task KeepLeaseAsync(CancellationToken cancel)
    {
        bool isHeld = lease.IsHeld && await HoldAsync(cancel);
        var left = LeaseLeft;
        if (!isHeld || left <= TimeSpan.Zero)
        {
            throw new OperationCanceledException();
        }

        _leaseEnd!.CancelAfter(left);
        Progress.Stamp();
    }

    /// <summary>
    /// Returns true if the mirror is live and keeps reaching this leader's writes of the lease. A pass does not wait for the latest one,
    /// because the mirror of a large fleet is always a little behind.
    /// </summary>
    private async Task<bool> CanSeeAsync(CancellationToken cancel)
    {
        if (!await registry.WaitUntilLiveAsync(settings.Interval, cancel))
        {
            return false;
        }

        bool isOverdue = time.GetElapsedTime(_seen) >= _longestBlindness;
        if (!await registry.WaitForIndexAsync(_awaitedRenewal, isOverdue ? settings.Interval : TimeSpan.Zero, cancel))
        {
            return !isOverdue;
        }

        _seen = time.GetTimestamp();
        _awaitedRenewal = lease.Index;
        return true;
    }

    /// <summary>Releases the lease if this leader cannot read the registry for a while, so that another machine can lead.</summary>
    private async Task<bool> TryGiveUpAsync(CancellationToken cancel)
    {
        if (time.GetElapsedTime(_seen) < _longestBlindness)
        {
            return false;
        }

        log.EngineBlind(_longestBlindness);
        await GiveUpAsync(cancel);
        return true;
    }

    /// <summary>The leader sends the alerts, and a lost link may have been its way to the receiver.</summary>
    private bool ShouldHandOver()
    {
        var machines = registry.Snapshot.Machines;
        bool hasLostLink = machines.GetValueOrDefault(lease.Holder?.MachineId ?? "") is { Vitals.DownLinks: not [] };
        bool hasTriedLately = _handedOverAt is { } stamp && time.GetElapsedTime(stamp) < _handoverInterval;
        return hasLostLink && !hasTriedLately && machines.Values.Any(IsFitToLead);

        static bool IsFitToLead(MachineState machine) =>
            machine is { IsEngineDisabled: false, LeavesWith: null, IsStalled: false, Vitals.DownLinks: [] };
    }

    private async Task GiveUpAsync(CancellationToken cancel)
    {
        _restingSince = time.GetTimestamp();
        await lease.ReleaseAsync(cancel);
        OnLooked(isLeader: false);
    }

    private async Task<bool> HoldAsync(CancellationToken cancel)
    {
        if (lease.IsHeld && time.GetElapsedTime(_renewed) < settings.Interval && lease.Holder?.Layout == _layout)
        {
            return true;
        }

        var askedAt = time.GetElapsedTime(_start);
        if (!lease.IsHeld && await lease.IsOthersAsync(cancel))
        {
            _fenceWaits.OnQuorum(askedAt, time.GetElapsedTime(_start));
            OnLooked(isLeader: false);
            return false;
        }

        if (!await registry.AgreeOnEngineVersionAsync(ProtocolVersion, cancel))
        {
            return false;
        }

        // The registry may contain assignments of earlier engines. They become valid only after this engine has written its own, so do not publish a layout
        // yet.
        _layout = lease.IsHeld ? _layout : null;
        long stamp = time.GetTimestamp();
        var held = await lease.TryHoldAsync(_layout, cancel);
        _fenceWaits.OnQuorum(askedAt, time.GetElapsedTime(_start));
        _lapses += time.GetElapsedTime(_renewed) >= settings.LeaseTtl ? 1 : 0;
        _renewed = stamp;
        OnLooked(held.IsLeader);
        if (held is { IsLeader: true, Pause: var pause } && pause > TimeSpan.Zero)
        {
            await Task.Delay(pause, time, cancel);
        }

        return held.IsLeader;
    }

    private void OnLooked(bool isLeader)
    {
        watch.OnEngineSeen(lease.Holder);
        if (!isLeader && lease.Holder is { } holder && holder.MachineId != _handedOverBy)
        {
            // Another engine has taken over, so a further handover would find one too.
            _handedOverAt = null;
        }

        bool isNew = isLeader != _wasLeader;
        if (isNew)
        {
            _wasLeader = isLeader;
            _leaderships++;
            _seen = time.GetTimestamp();
            _waiting.Clear();
            _planner = null;
            _decidedFor = null;
            metrics.OnLeadership(isLeader, time.GetUtcNow());
            log.LeadershipChanged(isLeader ? "Engine leadership acquired" : "Engine leadership lost");
        }

        if (isNew || lease.Index < Writes.LastIndex)
        {
            // The indexes of all earlier engine writes are lower than this one. If the store lost its data, its indexes start again.
            Writes.LastIndex = lease.Index;
        }

        if (isNew || lease.Index < _awaitedRenewal)
        {
            _awaitedRenewal = lease.Index;
        }
    }

    private async Task PassAsync(CancellationToken cancel)
    {
        // Wait until the snapshot contains all earlier engine writes. With a stale snapshot, units would be scheduled twice or removed from the right machine.
        if (!await registry.WaitForIndexAsync(Writes.LastIndex, settings.Interval, cancel))
        {
            return;
        }

        var planner = FollowRegistry();
        var snapshot = planner.Registry.Snapshot;
        int reading = registry.Listings;
        if (!snapshot.Layout.HasAssignments() && !await TellAsync(snapshot.Layout, cancel))
        {
            return;
        }

        if (snapshot.Epoch is null)
        {
            // Name the registry, so that the agents can compare the name with the one that they know. The write is a change and starts the next pass at once.
            // If this machine knows another name, the store lost its data. Each machine then needs time to register and to publish its units.
            string epoch = $"{settings.Random.NextInt64():x16}{settings.Random.NextInt64():x16}";
            await registry.NameRegistryAsync(epoch, known.IsAny ? settings.AgentTtl : TimeSpan.Zero, cancel);
            return;
        }

        if (await _rewinds.EndRepeatedRunsAsync(snapshot, cancel) is > 0 and var ended)
        {
            Writes.Note(ended);
            return;
        }

        var late = _lateMachines.Judge(
            planner.Registry,
            reading + _lapses,
            findDue: () => registry.MachinesDue(snapshot.Machines.Keys, settings.AgentTtl),
            time.GetElapsedTime(_start));
        await _settling.FollowAsync(snapshot, late.Keys, _leaderships + _lapses + reading, cancel);
        foreach (var (id, reason) in late.Where(machine => !_late.ContainsKey(machine.Key)))
        {
            log.MachineLate(id, reason);
        }

        var fencing = _fenceWaits.Judge(planner.Registry, _leaderships + _lapses + reading, time.GetElapsedTime(_start));
        bool isTold = _layout == snapshot.Layout && !_pace.IsHolding;
        bool isSame = isTold && ReferenceEquals(snapshot, _decidedFor) && late.Keys.SequenceEqual(_late.Keys)
            && fencing.SetEquals(_fencing);
        (_late, _fencing) = (late, fencing);
        var state = ClusterState.Of(snapshot, late.Keys) with { Fencing = fencing };
        if (!isSame)
        {
            if (await Writes.RecordResultsAsync(snapshot, cancel) || !await Data.CatchUpAsync(planner, state, cancel))
            {
                // The new records are a change, which starts the next pass at once.
                _decidedFor = null;
                return;
            }

            long started = time.GetTimestamp();
            await DecideAsync(planner, state, cancel);
            metrics.OnPass(time.GetElapsedTime(started));
        }

        // Operations begin from a placement that needs no further decision.
        bool isSettled = _decidedFor is not null || !_refused.IsEmpty;
        if (snapshot.Layout.HasOperations() && (_operations.IsBusy || (isSettled && (!isSame || _operations.IsDue))))
        {
            Writes.Note(await _operations.RunAsync(state, planner.Registry, (_leaderships, _lapses, reading), cancel));
        }

        await Writes.RemoveEndedAsync(snapshot, cancel);
        await registry.MigrateAsync(snapshot, cancel);
        if (time.GetElapsedTime(_tidied) >= _tidyPeriod)
        {
            _tidied = time.GetTimestamp();
            await care.TidyAsync(snapshot, reading, [.. late.Keys, .. fencing], settings.AgentTtl, cancel);
            await _operations.ForgetRecoveredAsync(snapshot, cancel);
        }
    }

    private Planner FollowRegistry()
    {
        var (snapshot, changes) = registry.TakeChanges();
        if (_planner is null || changes is null)
        {
            return _planner = new(snapshot, settings.Witness);
        }

        _planner.Follow(snapshot, changes);
        return _planner;
    }

    private async Task DecideAsync(Planner planner, ClusterState state, CancellationToken cancel)
    {
        var snapshot = planner.Registry.Snapshot;
        var all = planner.Decide(state, LargestPass);
        Decision[] decisions = [.. all.Where(decision => decision is not Decision.Wait)];
        if (decisions.Length < LargestPass)
        {
            _waiting.Tell(all);
        }

        var refused = await Writes.CarryOutAsync(decisions, cancel);

        // For a refused decision, the store is newer than the snapshot. Write no assignments until the snapshot has caught up. A decision that is refused twice
        // in a row has an invalid key, and must not block the others.
        bool isBehind = !refused.IsEmpty && !refused.SetEquals(_refused);
        _refused = refused;
        Decision[] accepted = [.. decisions.Where(decision => !refused.Contains(decision.UnitName))];
        await Writes.RestoreLaunchKeysAsync(accepted, snapshot, snapshot.Layout.StateTtl(settings.AgentTtl), cancel);
        var records = await Data.RecordAsync(planner, state, accepted, cancel);
        if (records is not null && !isBehind && _pace.TryBegin())
        {
            var orders = planner.Assign(state with { Data = records }, accepted);
            await Writes.AssignAsync(orders, cancel);
            await TellAsync(snapshot.Layout, cancel);
            _pace.OnWritten(orders.Written.Length);
        }

        _decidedFor = decisions.Length == 0 && records is not null ? snapshot : null;
    }

    /// <summary>Publishes the layout in the lease, where all agents read whether assignments are used. Returns false if another engine has the lease.</summary>
    private async Task<bool> TellAsync(RegistryLayout layout, CancellationToken cancel)
    {
        if (_layout == layout)
        {
            return true;
        }

        _layout = layout;
        return await HoldAsync(cancel);
    }
}
