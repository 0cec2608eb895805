using System.Collections.Immutable;
using System.Net;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Supplies;
using Coreutil.Units;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Carries out the tasks that <see cref="AgentTasks"/> plans for this machine. It runs when the orders change and at least every five seconds. A slow stop does
/// not delay other units: it continues in the background, and later passes skip its unit until it is done.
/// </summary>
public sealed class AgentLoop(
    IRegistry registry, AssignmentWatch watch, IUnitManager manager, LocalUnits units, UnitStatePublisher publisher, UnitClaims claims,
    UnitStops stops, UnitFiles files, UnitRuns runs, UnitRepairs repairs, UnitRetries retries, UserStops userStops, KnownRegistry known,
    UnitFence fence, string machineId, TimeProvider time, ILogger log)
{
    private const int Writers = 32;
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);
    private readonly Lock _lock = new();
    private readonly TaskFailures _failures = new(log);
    private readonly Dictionary<string, Task> _stopping = new(StringComparer.Ordinal);
    private readonly RefusedStarts _refused = new(_interval, time);
    private TaskCompletionSource _woken = Waiting.NewSignal();
    private Assignment? _orders;
    private bool _isReloadDue;
    private bool _hasFailedStop;
    private bool _isPurging;
    private bool _isDistrusting;

    public LoopProgress Progress { get; } = new();

    /// <summary>Null on a machine without a roster.</summary>
    public IPortFilter? Filter { get; init; }

    /// <summary>Returns the present address of this machine, or null.</summary>
    public Func<IPAddress?> ReadAddress { get; init; } = () => null;

    public async Task RunAsync(CancellationToken cancel)
    {
        repairs.OnDue = Wake;
        retries.OnDue = Wake;
        try
        {
            for (; ; )
            {
                var changed = watch.Changed;
                var woken = _woken.Task;
                long seen = registry.Version;
                var orders = watch.Orders;
                if (watch.IsLive)
                {
                    using var pass = Progress.BeginPass();
                    await ReconcileAsync(orders, cancel);
                }

                using var rest = CancellationTokenSource.CreateLinkedTokenSource(cancel);
                Task[] news = orders is Orders.FromRegistry
                    ? [changed, woken, registry.WaitForChangeAsync(seen, _interval, rest.Token)]
                    : [changed, woken];
                await Waiting.AnyAsync(time, HasStopsLeft ? _second : _interval, cancel, news);
                rest.Cancel();
            }
        }
        finally
        {
            await Task.WhenAll(Stopping.Values).EndAsync();
        }
    }

    /// <summary>Unloads every fleet unit of this machine, all at the same time. Upstream fleet does the same when it ends normally.</summary>
    public async Task PurgeAsync(CancellationToken cancel)
    {
        var nothing = new Assignment(IsStandby: false, []);
        _isPurging = true;
        await CarryOutAsync(nothing, cancel);
        await Task.WhenAll(Stopping.Values).WaitAsync(cancel);
        await TidyAsync(nothing, cancel);
        await ReloadIfDueAsync(cancel);
        await publisher.PublishAsync(cancel);
    }

    /// <inheritdoc cref="UnitStops.RestartAsync"/>
    public async Task<bool> RestartAsync(string name, CancellationToken cancel)
    {
        try
        {
            return await stops.RestartAsync(name, isRepair: false, cancel);
        }
        finally
        {
            Wake();
        }
    }

    /// <summary>Returns why the last task for this unit failed, or null.</summary>
    public string? LastFailureOf(string unit) => Volatile.Read(ref _isDistrusting)
        ? "its machine works for another registry; if this one is right, run 'fleetctl adopt'"
        : _failures.Of(unit);

    /// <summary>The stops and unloads that continue in the background.</summary>
    private Dictionary<string, Task> Stopping
    {
        get
        {
            lock (_lock)
            {
                return new(_stopping, StringComparer.Ordinal);
            }
        }
    }

    /// <summary>True if the unit manager has not finished a stop. The stop must then be requested again.</summary>
    private bool HasStopsLeft
    {
        get
        {
            lock (_lock)
            {
                return _hasFailedStop || _stopping.Count > 0;
            }
        }
    }

    private async Task ReconcileAsync(Orders orders, CancellationToken cancel)
    {
        // Without orders, leave all units as they are.
        var assignment = orders switch
        {
            Orders.Assigned assigned => assigned.Assignment,
            Orders.FromRegistry when await registry.WaitUntilLiveAsync(_interval, cancel) => AgentState.ReadOrders(registry.Snapshot, machineId),
            _ => null,
        };
        if (assignment is not null && await CarryOutAsync(assignment, cancel))
        {
            await publisher.PublishAsync(cancel);
        }
    }

    /// <summary>Returns true if there was anything to do.</summary>
    private async Task<bool> CarryOutAsync(Assignment orders, CancellationToken cancel)
    {
        var busy = Stopping;
        ImmutableSortedDictionary<string, LocalUnit> local;
        try
        {
            local = await units.ReadAsync(cancel);
        }
        catch (Exception failure) when (ExpectedFailure.Is(failure))
        {
            log.UnitsUnreadable(failure.Message);
            return false;
        }

        if (!_isPurging && !await IsKnownAsync(orders.Epoch, hasUnits: local.Count > 0, cancel))
        {
            return false;
        }

        if (!_isPurging && fence.Follow(orders, local))
        {
            // The engine waits for a fence only if the unit's state shows it.
            await publisher.PublishAsync(cancel);
        }

        bool isNew = !ReferenceEquals(Interlocked.Exchange(ref _orders, orders), orders);
        await _failures.TryAsync(new("record the stops"), () => userStops.Notice(orders));
        await _failures.TryAsync(new("follow the guards for data"), () => files.Guards?.Follow(orders));
        var planned = AgentTasks.Plan(orders.Units, units.Current, ReadAddress());
        var possible = await files.PostponeAsync(planned, orders, _failures, Wake, cancel);
        AgentTask[] tasks = [.. possible.Where(task => !busy.ContainsKey(task.UnitName))];
        _hasFailedStop = false;
        ForgetFailures(planned);

        // The later tasks of a unit that is still stopping run in another pass.
        var stopping = busy.Keys.ToHashSet(StringComparer.Ordinal);
        BeginAll(tasks.OfType<AgentTask.Unload>(), stopping, cancel);
        var skipped = new HashSet<string>(stopping, StringComparer.Ordinal);
        await RunAllAsync(tasks.OfType<AgentTask.Load>(), skipped, cancel);
        var loaded = tasks.OfType<AgentTask.Load>().Select(load => load.UnitName).Except(skipped).ToHashSet();
        await RunAllAsync(files.Guards?.Plan(loaded) ?? [], [.. skipped], cancel);
        await RunAllAsync(userStops.PlanBars(orders, loaded), skipped, cancel);
        await ReloadIfDueAsync(cancel);
        await RetryTriggersAsync(loaded);

        // A stop that waits for no delay is queued before the starts, because they may need the ports of its unit.
        var stopsByDelay = tasks.OfType<AgentTask.Stop>().ToLookup(task => stops.HasKeys(task.UnitName));
        BeginAll(stopsByDelay[true], stopping, cancel);
        await RunAllAsync(stopsByDelay[false], skipped, cancel);
        if (tasks.OfType<AgentTask.Start>().Any())
        {
            if (tasks.OfType<AgentTask.Load>().Count() > 1)
            {
                // Each start would otherwise publish the first state of its unit, and they would do that in turns.
                await publisher.PublishAsync(cancel);
            }

            skipped.UnionWith(stops.FindHeld(stopping));
            skipped.UnionWith(AgentTasks.FindEarly(orders.Units, units.Current));
            await RunAllAsync(tasks.OfType<AgentTask.Start>(), skipped, cancel);
        }

        var restarts = repairs.TakeDue().UnionBy(files.PlanRestarts(publisher.IsFailing), repair => repair.UnitName);
        BeginAll(restarts.Where(repair => !Stopping.ContainsKey(repair.UnitName)), stopping, cancel);
        if (retries.Due.Any())
        {
            await RunAllAsync(retries.Due, stops.FindHeld(stopping), cancel);
        }

        await TidyAsync(orders, cancel);

        return (isNew && await WithdrawLeftAsync(orders, cancel)) || tasks.Length > 0;
    }

    /// <summary>A timer, socket or path fails to start without its service. It gets another start when that service has arrived.</summary>
    private async Task RetryTriggersAsync(HashSet<string> loaded)
    {
        string[] started = loaded.Count == 0 ? [] : [.. units.TriggersOf(loaded.Contains).Where(IsStarted)];
        if (started.Length > 0)
        {
            await _failures.TryAsync(new("record the triggers"), () => units.Interrupt(started));
            Wake();
        }

        bool IsStarted(string name) => units.Current.GetValueOrDefault(name) is { IsStarted: true };
    }

    private async Task TidyAsync(Assignment orders, CancellationToken cancel)
    {
        Filter?.Keep(units.Current);
        await _failures.TryAsync(new("remove unused secrets and downloads"), () => files.Clean(orders));
        if (watch.IsLive)
        {
            await _failures.TryAsync(new("publish what units wait for"), () => files.TellAsync(cancel));
        }
    }

    /// <summary>Forgets failures whose tasks are no longer planned.</summary>
    private void ForgetFailures(IEnumerable<AgentTask> tasks)
    {
        var open = tasks.Select(AttemptOf).ToHashSet();
        var stopping = Stopping;
        _failures.Forget(what => what.Unit is { } unit && !open.Contains(what) && !stopping.ContainsKey(unit));
    }

    private static Attempt AttemptOf(AgentTask task) => new(task.GetType().Name, task.UnitName);

    /// <summary>
    /// Returns true if the agent may follow orders from this registry. Orders from a store that lost its data, or from another cluster, would stop every unit
    /// on this machine.
    /// </summary>
    private async Task<bool> IsKnownAsync(string? epoch, bool hasUnits, CancellationToken cancel)
    {
        bool isKnown = known.IsTrusted(epoch, hasUnits);
        if (!isKnown)
        {
            await _failures.TryAsync(new("look for an adoption"), async () => isKnown = await registry.IsAdoptedAsync(cancel));
        }

        if (!isKnown && !_isDistrusting)
        {
            log.RegistryUnknown();
        }

        _isDistrusting = !isKnown;
        if (isKnown)
        {
            await _failures.TryAsync(new("remember the registry"), () =>
            {
                if (known.Follow(epoch))
                {
                    log.RegistryFollowed(epoch!);
                }
            });
        }

        return isKnown;
    }

    /// <summary>
    /// Removes published states of units that are not on this machine. A killed fleetd leaves such states, and the engine waits for their removal.
    /// </summary>
    private async Task<bool> WithdrawLeftAsync(Assignment orders, CancellationToken cancel)
    {
        string[] left = [.. orders.Leaving.Where(name => !units.Current.ContainsKey(name))];
        foreach (string name in left)
        {
            await publisher.WithdrawAsync(name, cancel);
        }

        return left.Length > 0;
    }

    /// <summary>Begins stops or unloads, and adds the units to <paramref name="stopping"/> whose task does not succeed at once.</summary>
    private void BeginAll(IEnumerable<AgentTask> tasks, HashSet<string> stopping, CancellationToken cancel)
    {
        foreach (var task in tasks)
        {
            if (RunInBackgroundAsync(task, cancel) is not { IsCompletedSuccessfully: true, Result: true })
            {
                stopping.Add(task.UnitName);
            }
        }
    }

    private async Task<bool> RunInBackgroundAsync(AgentTask task, CancellationToken cancel)
    {
        var ended = Waiting.NewSignal();
        lock (_lock)
        {
            _stopping[task.UnitName] = ended.Task;
        }

        bool isDone = false;
        try
        {
            isDone = await RunAsync(task, cancel);
        }
        finally
        {
            lock (_lock)
            {
                _stopping.Remove(task.UnitName);
                _isReloadDue |= isDone && task is AgentTask.Unload;
                _hasFailedStop |= !isDone;
            }

            if (isDone)
            {
                Wake();
            }

            ended.SetResult();
        }

        return isDone;
    }

    /// <summary>Begins the next pass at once.</summary>
    private void Wake() => Interlocked.Exchange(ref _woken, Waiting.NewSignal()).SetResult();

    private async Task RunAllAsync(IEnumerable<AgentTask> tasks, HashSet<string> skipped, CancellationToken cancel)
    {
        await Waiting.EachAsync(tasks.Where(task => !skipped.Contains(task.UnitName)), Writers, async task =>
        {
            bool isDone = await RunAsync(task, cancel);
            if (isDone)
            {
                Progress.Stamp();
            }

            lock (_lock)
            {
                _isReloadDue |= task is AgentTask.Load or AgentTask.Bar or AgentTask.Guard;
                if (!isDone)
                {
                    skipped.Add(task.UnitName);
                }
            }
        });
    }

    private async Task ReloadIfDueAsync(CancellationToken cancel)
    {
        bool isDue;
        lock (_lock)
        {
            (isDue, _isReloadDue) = (_isReloadDue, false);
        }

        if (isDue)
        {
            // This reload may have added a unit that a refused start needs.
            _refused.Clear();
            await _failures.TryAsync(new("reload"), () => manager.ReloadAsync(cancel));
        }
    }

    private async Task<bool> RunAsync(AgentTask task, CancellationToken cancel)
    {
        if (task is AgentTask.Start && _refused.IsResting(task.UnitName))
        {
            return false;
        }

        bool wasNeeded = false;
        bool isDone = await _failures.TryAsync(AttemptOf(task), async () => wasNeeded = await RunTaskAsync(task, cancel));
        if (wasNeeded)
        {
            log.TaskDone(task.GetType().Name, task.UnitName, task.Reason);
        }

        return isDone;
    }

    /// <summary>Returns false if the task has turned out to be needless.</summary>
    private async Task<bool> RunTaskAsync(AgentTask task, CancellationToken cancel)
    {
        string name = task.UnitName;
        switch (task)
        {
            case AgentTask.Unload unload:
                return await UnloadAsync(unload, cancel);
            case AgentTask.Load load:
                await LoadAsync(load, cancel);
                return true;
            case AgentTask.Stop:
                bool hasStopped = await stops.StopAsync(name, () => IsLaunchWanted(name), cancel);
                repairs.Forget(name);
                retries.Forget(name);
                return hasStopped;
            case AgentTask.Repair:
                await stops.RestartAsync(name, isRepair: true, cancel);
                return true;
            case AgentTask.Bar bar:
                await userStops.SetBarAsync(bar, cancel);
                return true;
            case AgentTask.Guard:
                await files.Guards!.AddAsync(name, cancel);
                return true;
            case AgentTask.Retry:
                return IsLaunchWanted(name) && !fence.Bars(name) && await retries.RetryAsync(name, cancel);
            case AgentTask.Start:
                return await StartAsync(name, cancel);
            default:
                throw new InvalidOperationException("unknown task");
        }
    }

    /// <summary>Returns false if an abort has brought the present file back while the unit lingered.</summary>
    private async Task<bool> UnloadAsync(AgentTask.Unload unload, CancellationToken cancel)
    {
        string name = unload.UnitName;
        string? hash = units.Current.GetValueOrDefault(name)?.Hash;
        if (!fence.Bars(name) && !_isPurging)
        {
            await stops.LingerAsync(name, IsCalledOff, cancel);
        }

        if (IsCalledOff())
        {
            return false;
        }

        await stops.UnloadAsync(name, unload.IsReplacing, fence.Bars(name), _isPurging, cancel);
        repairs.Forget(name);
        retries.Forget(name);
        return true;

        bool IsCalledOff() => unload is { IsReplacing: true, IsRenewing: false }
            && Volatile.Read(ref _orders)?.Units.Any(one => one.Name == name && one.Hash == hash) == true;
    }

    private bool IsLaunchWanted(string name) =>
        Volatile.Read(ref _orders)?.Units.Any(unit => unit.Name == name && unit.TargetState == TargetState.Launched) == true;

    private async Task LoadAsync(AgentTask.Load load, CancellationToken cancel)
    {
        string name = load.UnitName;
        if (!IsLaunchWanted(name))
        {
            // The launch key of an earlier boot would otherwise show the unit as launched, because no stop follows.
            await registry.ClearLaunchedAsync(name, machineId, cancel);
        }

        string loaded = files.Prepare(load);
        if (Filter is not null && LoadedText.PortOf(loaded) is not null)
        {
            // Another unit can start this one as soon as it is loaded.
            await Filter.CloseAsync(name, units.Recognise(name, loaded), cancel);
        }

        await manager.LoadAsync(name, loaded, cancel);
        if (units.Add(name, loaded) is { IsWaiting: true, IsGlobal: false } && IsLaunchWanted(name))
        {
            // A waiting unit counts as launched, and no start follows that would publish this.
            await publisher.BeatAsync(name, watch.Layout, cancel);
        }
    }

    private async Task<bool> StartAsync(string name, CancellationToken cancel)
    {
        var unit = units.Current.GetValueOrDefault(name) ?? throw new InvalidDataException("it is not loaded any more");
        if (!unit.NeedsStart)
        {
            // A restart has started the unit since the tasks were planned.
            return false;
        }

        await (Filter?.CloseAsync(name, unit, cancel) ?? Task.CompletedTask);
        await publisher.Kills.BeforeStartAsync(name, cancel);
        await claims.ClaimAsync(name, unit, cancel);
        await claims.ConfirmLaunchedAsync(userStops.FindUnlaunchedNeeds(name, _orders!), cancel);
        if (!unit.IsGlobal)
        {
            // Publish "launched" before the start, as upstream fleet does. Clients that wait for "launched" then check the unit's own state. If the manager
            // refuses the start (a required unit may not be linked yet), the agent tries again.
            await publisher.BeatAsync(name, watch.Layout, cancel);
        }

        if (fence.Bars(name))
        {
            throw new InvalidDataException("this machine is cut off from the cluster");
        }

        if (userStops.FindStoppedNeeds(name, _orders!) is [_, ..] stopped)
        {
            units.Hold(name, stopped);
            return false;
        }

        bool isAwaited = units.Current.Values.Any(other => other.Interruption?.WaitsFor.Contains(name) == true);
        _refused.OnTried(name);
        await runs.StartAsync(name, unit, cancel);
        _refused.OnStarted(name);
        if (isAwaited || unit.Application.IsJob)
        {
            Wake();
        }

        return true;
    }
}
