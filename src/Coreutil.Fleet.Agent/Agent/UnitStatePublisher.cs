using System.Collections.Concurrent;
using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Units;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Publishes the states of this machine's units, when they change and before their keys expire. The keys last a day if all machines run coreutil, because its
/// engine removes them together with their machine. This class removes only keys of its own machine.
/// </summary>
public sealed class UnitStatePublisher(
    IRegistry registry, AssignmentWatch watch, IUnitManager manager, LocalUnits units, MachineContainers containers, UnitHealth health,
    UnitRuns runs, UnitRepairs repairs, UnitRetries retries, string machineId, TimeSpan agentTtl, TimeProvider time, ILogger log)
{
    private const int Writers = 16;
    private static readonly TimeSpan _longestPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _patrol = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _firstAnswerTimeout = TimeSpan.FromSeconds(30);
    private readonly Turns _turns = new();
    private readonly CrashLoops _crashLoops = new(time);
    private readonly ConcurrentDictionary<string, Published> _published = new(StringComparer.Ordinal);

    // The time of the last launch key by unit. Frequent state changes must not delay the next refresh.
    private readonly ConcurrentDictionary<string, (long Stamp, RegistryLayout Layout)> _beats = new(StringComparer.Ordinal);

    // The units whose launch key was removed for their stop. It stays removed until their next start.
    private readonly ConcurrentDictionary<string, bool> _cleared = new(StringComparer.Ordinal);
    private readonly HashSet<string> _withdrawn = new(StringComparer.Ordinal);

    // For each unit that was started here: whether it was in trouble when it was last seen before a stop.
    private readonly ConcurrentDictionary<string, (bool IsGlobal, bool HadTrouble)> _runs = new(StringComparer.Ordinal);
    private string? _lastFailure;

    // The engine is first asked in a publication, which may have waited long for etcd.
    private long? _firstAskedAt;

    // The last publication has met a full store, which the next heartbeat has yet to notice.
    private bool _isOutOfSpace;

    // The units of the last complete publication, if only the unit manager can change their states.
    private volatile ImmutableSortedDictionary<string, LocalUnit>? _calmUnits;

    /// <summary>A publication that fails on this machine is no progress, because it leaves the states as old as a hang does.</summary>
    public LoopProgress Progress { get; } = new();

    public ForcedStops Kills { get; } = new(registry, manager, machineId, time, log);

    /// <summary>The last publication has failed, and not because of the store.</summary>
    public bool HasLocalFailure { get; private set; }

    /// <inheritdoc cref="MachinePresence.HasReported"/>
    public bool HasReported { get; private set; }

    /// <inheritdoc cref="PublishedState.FenceWait"/>
    public Func<string, TimeSpan?> FenceWaitOf { get; init; } = _ => null;

    /// <inheritdoc cref="PublishedState.Instance"/>
    public string? Instance { get; init; }

    /// <inheritdoc cref="MachinePresence.IsStoreFull"/>
    public Func<bool> IsStoreFull { get; init; } = () => false;

    /// <summary>True for a unit that a backup has frozen, so that the check of its container fails.</summary>
    public Func<string, bool> IsExcused { get; init; } = _ => false;

    /// <summary>Null in a simulation without data.</summary>
    public VanishGuard? Guard { get; init; }

    public async Task RunAsync(CancellationToken cancel)
    {
        var changed = WaitForManagerAsync(cancel);
        for (bool isDue = false; ;)
        {
            await Waiting.AnyAsync(time, _longestPause, cancel, changed, health.RoleChanged);
            Progress.Begin();
            if (changed.IsCompleted)
            {
                // The next wait begins before the states are read, so that no change falls between the two.
                await changed;
                (changed, isDue) = (WaitForManagerAsync(cancel), true);
            }

            if (watch.IsLive && (isDue || !IsCalm))
            {
                isDue = false;
                await PublishAsync(cancel);
            }

            if (_isOutOfSpace || IsStoreFull())
            {
                await TryAsync(() => ObserveHealthAsync(cancel));
            }

            if (watch.IsLive || IsStoreFull())
            {
                // The next look at the units confirms their keys for the next renewal, and writes the lost ones again.
                await TryAsync(async () => isDue |= await health.RenewAsync(cancel));
            }

            if (!HasLocalFailure)
            {
                Progress.End();
            }
        }
    }

    /// <summary>Publishes all states that changed or are due for a refresh.</summary>
    public async Task PublishAsync(CancellationToken cancel)
    {
        using var turn = await _turns.TakeAsync(cancel);
        try
        {
            _isOutOfSpace = false;
            var layout = watch.Layout;
            bool knowsUnits = units.WereRead;
            var current = units.Current;
            _calmUnits = null;
            await PublishAsync(current, layout, cancel);
            HasReported = HasReported || (knowsUnits && current.Keys.All(_published.ContainsKey));

            string[] gone = [.. _published.Keys.Union(_withdrawn).Where(name => !current.ContainsKey(name)).Order(StringComparer.Ordinal)];
            foreach (string name in gone)
            {
                await health.ForgetAsync(name, cancel);
                await TryAsync(() => Guard?.ObserveUnloadAsync(name, cancel) ?? Task.CompletedTask);
                repairs.Forget(name);
                retries.Forget(name);
                _crashLoops.Forget(name);
            }

            await Waiting.EachAsync(gone, Writers, name => RemoveAsync(name, layout, cancel));
            _withdrawn.Clear();
            _lastFailure = null;
            HasLocalFailure = false;
            bool needsPolling = layout != RegistryLayout.Native || retries.IsWaiting || current.Values.Any(unit => !unit.IsPlain);
            bool hasTrouble = _published.Any(last => last.Value.Content.State.Trouble is not null);
            _calmUnits = needsPolling || hasTrouble || !HasReported ? null : current;
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            _isOutOfSpace = failure is EtcdException { IsStoreFull: true };
            HasLocalFailure = !ExpectedFailure.IsOfStore(failure);
            TellFailure(failure.Message);
        }
    }

    /// <summary>True if the unit has crashed or fails its check, by its last published state.</summary>
    public bool IsFailing(string name) => _published.TryGetValue(name, out var last) && last.Content.State
        is { IsInCrashLoop: true } or { TroubleCode: TroubleCode.CheckFailed or TroubleCode.RouteBroken } or { State.Activity: Activity.Failed }
        or { State: { SubState: "auto-restart", IsRestartClean: false } };

    /// <summary>Publishes the first state of a unit before its start, so that no engine schedules it to another machine.</summary>
    public async Task ClaimAsync(string name, CancellationToken cancel)
    {
        using var turn = await _turns.TakeAsync(cancel);
        if (!_published.ContainsKey(name) && units.Current.TryGetValue(name, out var unit))
        {
            await PublishAsync([KeyValuePair.Create(name, unit)], watch.Layout, cancel);
        }

        if (!_published.ContainsKey(name))
        {
            throw new InvalidDataException("it has changed while its state was read");
        }
    }

    /// <summary>Publishes that a unit is launched on this machine.</summary>
    public async Task BeatAsync(string name, RegistryLayout layout, CancellationToken cancel)
    {
        long stamp = time.GetTimestamp();
        await registry.BeatLaunchedAsync(name, machineId, layout.StateTtl(agentTtl), cancel);
        _beats[name] = (stamp, layout);
        _cleared.TryRemove(name, out _);
    }

    /// <summary>Publishes that a unit is not launched on this machine any more.</summary>
    public async Task ClearLaunchedAsync(string name, CancellationToken cancel)
    {
        await registry.ClearLaunchedAsync(name, machineId, cancel);
        _cleared[name] = true;
    }

    /// <summary>Marks a removed unit. The next publication deletes its state, even if an earlier process published it.</summary>
    public async Task WithdrawAsync(string name, CancellationToken cancel)
    {
        using var turn = await _turns.TakeAsync(cancel);
        _withdrawn.Add(name);
        _calmUnits = null;
    }

    /// <summary>Forgets what was published. It must be published again after the store has forgotten this machine.</summary>
    public async Task ForgetAsync(CancellationToken cancel)
    {
        using var turn = await _turns.TakeAsync(cancel);
        _published.Clear();
        _beats.Clear();
        HasReported = false;
        _calmUnits = null;
    }

    /// <summary>True if a look at the units would show nothing new. In upstream's layout the states expire too soon for that.</summary>
    private bool IsCalm => _calmUnits == units.Current && watch.Layout == RegistryLayout.Native && health.IsCalm;

    /// <summary>A full store takes no state, but the load balancers must keep the healthy units, and lose the others.</summary>
    private async Task ObserveHealthAsync(CancellationToken cancel)
    {
        using var turn = await _turns.TakeAsync(cancel);
        var current = units.Current;
        var states = await manager.ReadStatesAsync([.. current.Keys], cancel);
        var running = containers.Follow([.. current.Values.Select(unit => unit.Container).OfType<ContainerReference>()]);
        foreach (var (name, unit) in current)
        {
            var container = unit.Container is { } reference ? running.GetValueOrDefault(reference) : null;
            var state = StateOf(name, unit, states.GetValueOrDefault(name, UnitState.NotFound), container);
            await TryAsync(() => health.ObserveAsync(unit, state, cancel));
        }
    }

    private async Task TryAsync(Func<Task> step)
    {
        try
        {
            await step();
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            TellFailure(failure.Message);
        }
    }

    private async Task WaitForManagerAsync(CancellationToken cancel)
    {
        if (!await ExpectedFailure.TryAsync(manager.WaitForChangeAsync(_patrol, cancel), TellFailure))
        {
            await Task.Delay(_longestPause, time, cancel);
        }
    }

    private async Task PublishAsync(IReadOnlyCollection<KeyValuePair<string, LocalUnit>> current, RegistryLayout layout, CancellationToken cancel)
    {
        var states = await manager.ReadStatesAsync([.. current.Select(unit => unit.Key)], cancel);

        // This comes first, because an answer that arrives in between must not make its container count as missing.
        var unasked = current.Where(unit => AwaitsEngine(unit.Key, unit.Value)).Select(unit => unit.Key).ToHashSet();
        var running = containers.Follow([.. units.Current.Values.Select(unit => unit.Container).OfType<ContainerReference>()]);

        // The units are observed one after the other, but their writes overlap. The store then syncs them together.
        var writes = new Queue<Task>();
        try
        {
            foreach (var (name, unit) in current)
            {
                if (writes.Count == Writers)
                {
                    await writes.Dequeue();
                }

                if (!HasLocalFailure)
                {
                    Progress.Stamp();
                }

                // The state was read after the unit. If the agent has started or stopped the unit since, the two may not belong together.
                if (ReferenceEquals(units.Current.GetValueOrDefault(name), unit))
                {
                    var container = unit.Container is { } reference ? running.GetValueOrDefault(reference) : null;
                    var state = await ObserveAsync(name, unit, states.GetValueOrDefault(name, UnitState.NotFound), container, cancel);
                    bool isUnknown = state.TroubleCode == TroubleCode.ContainerMissing && unasked.Contains(name);
                    if (!isUnknown && !KeepsEarlierState(unit, state))
                    {
                        writes.Enqueue(PublishUnitAsync(new(state, HasLaunchKey(name, unit), layout), cancel));
                    }
                }
            }
        }
        finally
        {
            await Task.WhenAll(writes);
        }
    }

    private PublishedState StateOf(string name, LocalUnit unit, UnitState read, Container? container) =>
        new(name, machineId, read with { LastStart = default }, unit.Hash)
        {
            Instance = watch.Layout == RegistryLayout.Native ? Instance : null,
            Container = container,
            FenceWait = FenceWaitOf(name),
            Start = unit.IsStarted && !read.Activity.MayRun() ? read.LastStart : null,
        };

    private async Task<PublishedState> ObserveAsync(
        string name, LocalUnit unit, UnitState read, Container? container, CancellationToken cancel)
    {
        if (unit.Container is not null && read.Activity.IsUp() && IsExcused(name) && _published.TryGetValue(name, out var last))
        {
            container = last.Content.State.Container;
        }

        var state = StateOf(name, unit, read, container);
        var verdict = await health.ObserveAsync(unit, state, cancel);
        var trouble = await retries.ObserveAsync(name, unit, read, cancel) ?? verdict.Trouble;
        if (read.IsQueued)
        {
            trouble = new(TroubleCode.Queued, await DescribeQueueAsync(name, cancel));
        }
        else if (unit.IsWaiting && !read.Activity.IsUp())
        {
            string needs = string.Join(" and ", unit.Interruption!.WaitsFor);
            trouble = new(TroubleCode.WaitsForStart, $"waits for the start of {needs}, which it needs");
        }

        state = repairs.Observe(unit, state with { Trouble = trouble?.Text, TroubleCode = trouble?.Code });
        state = health.WithEndpoint(unit, state, verdict);
        await runs.ObserveAsync(name, unit, cancel);
        await Kills.ObserveAsync(name, read, cancel);

        // A container's unit is up before its engine has made the volumes.
        bool isUp = read.Activity.IsUp() && (unit.Container is null || container is not null);
        if (Guard is not null && (isUp || read.Activity.IsDown()))
        {
            await TryAsync(() => Guard.ObserveAsync(name, isUp, cancel));
        }

        NoteRun(unit, state);
        return state with { IsInCrashLoop = _crashLoops.Observe(name, state.State.Restarts) };
    }

    private async Task<string> DescribeQueueAsync(string name, CancellationToken cancel)
    {
        var end = await manager.ReadEndAsync(name, cancel);
        string awaited = string.Join(" and ", end.Awaited.Distinct().Order(StringComparer.Ordinal));
        return $"is queued, and waits for {(awaited.Length > 0 ? awaited : "its unit manager")}";
    }

    /// <summary>A new fleetd leaves the endpoint of its predecessor until its own check has an answer.</summary>
    private bool KeepsEarlierState(LocalUnit unit, PublishedState state) => unit is { IsStarted: true, Service.EndpointPort: not null }
        && state.TroubleCode == TroubleCode.CheckPending && !_published.ContainsKey(state.UnitName);

    /// <summary>A new fleetd leaves the state of its predecessor until the engine has answered about the container.</summary>
    private bool AwaitsEngine(string name, LocalUnit unit)
    {
        if (unit is not { IsStarted: true, Container: { } container } || _published.ContainsKey(name))
        {
            return false;
        }

        _firstAskedAt ??= time.GetTimestamp();
        return containers.IsUnasked(container) && time.GetElapsedTime(_firstAskedAt.Value) < _firstAnswerTimeout;
    }

    private bool HasLaunchKey(string name, LocalUnit unit)
    {
        // A unit that was only stopped with another one stays launched, as in upstream fleet.
        bool isLaunched = unit.IsStarted || (unit.IsWaiting && !_cleared.ContainsKey(name));

        // No client needs to know where a global unit was launched, and all machines would write the same key.
        return isLaunched && !unit.IsGlobal;
    }

    private async Task RemoveAsync(string name, RegistryLayout layout, CancellationToken cancel)
    {
        if (_runs.TryGetValue(name, out var run))
        {
            // All machines of a global unit write this one key. The ones with trouble take precedence.
            await registry.NoteDepartureAsync(name, new(machineId, run.HadTrouble), run.HadTrouble || !run.IsGlobal, cancel);
            _runs.TryRemove(name, out _);
        }

        await registry.NoteFormerMachineAsync(new(name, machineId, time.GetUtcNow()), cancel);
        await registry.RemoveStateAsync(name, machineId, layout, cancel);
        _published.TryRemove(name, out _);
        _beats.TryRemove(name, out _);
        _cleared.TryRemove(name, out _);
    }

    private void NoteRun(LocalUnit unit, PublishedState state)
    {
        if (unit.IsStarted && state.TroubleCode != TroubleCode.Stopping)
        {
            bool isWell = state is { State.Restarts: 0, Trouble: null } && state.State.Activity.IsUp();
            _runs[state.UnitName] = (unit.IsGlobal, HadTrouble: !isWell);
        }
    }

    private async Task PublishUnitAsync(Content content, CancellationToken cancel)
    {
        string name = content.State.UnitName;
        var period = content.Layout.StatePeriod(agentTtl);
        if (_published.TryGetValue(name, out var last) && last.Content == content && time.GetElapsedTime(last.Stamp) < period)
        {
            return;
        }

        long stamp = time.GetTimestamp();
        await registry.PublishStateAsync(content.State, ShortestLifeOf(content.State), content.Layout, cancel);
        if (content.IsLaunched
            && !(_beats.TryGetValue(name, out var beat) && beat.Layout == content.Layout && time.GetElapsedTime(beat.Stamp) < period / 2))
        {
            await BeatAsync(name, content.Layout, cancel);
        }

        _published[name] = new(content, stamp);
    }

    /// <summary>
    /// The TTL of a state in upstream's layout. That of a fenced unit must outlast the machine's object and the wait, because it is the
    /// only sign of a unit that was destroyed and created again.
    /// </summary>
    private TimeSpan ShortestLifeOf(PublishedState state) => state.FenceWait is { } wait ? (2 * agentTtl) + wait : agentTtl;

    // Log a repeated failure only once.
    private void TellFailure(string message)
    {
        if (_lastFailure != message)
        {
            _lastFailure = message;
            log.PublishFailed(message);
        }
    }

    private sealed record Content(PublishedState State, bool IsLaunched, RegistryLayout Layout);

    private sealed record Published(Content Content, long Stamp);
}
