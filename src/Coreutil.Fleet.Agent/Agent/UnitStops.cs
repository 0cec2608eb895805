using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Stops, unloads and restarts the units of this machine. The unit manager also stops a unit's dependents, so a stop has three steps:
/// <list type="number">
/// <item>The keys of the unit and its dependents are withdrawn, and their <c>AnnounceDelaySec=</c> passes. In a voluntary stop
/// their requests end too.</item>
/// <item>They are recorded as interrupted, so their end counts as no result of a start, and no crash loses their next start.</item>
/// <item>The unit manager is asked.</item>
/// </list>
/// </summary>
public sealed class UnitStops(
    AssignmentWatch watch, IUnitManager manager, LocalUnits units, UnitHealth health, UnitStatePublisher publisher, UnitRuns runs,
    RequestDrains drains, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan _longestRestart = TimeSpan.FromSeconds(100);
    private static readonly TimeSpan _poll = TimeSpan.FromMilliseconds(100);

    // Keeps the start of a restart from overtaking another stop of the unit.
    private readonly Turns _turns = new();
    private ImmutableList<string> _restarting = [];

    /// <summary>True if a stop of the unit may have to wait for a delay.</summary>
    public bool HasKeys(string name) => GroupOf(name).Any(unit => unit.Value.Service.IsWithdrawn);

    /// <summary>Returns the units that must not start now, because their start would cancel a stop, or bring back an old file.</summary>
    /// <param name="stopping">The units whose stop or unload has not ended.</param>
    public HashSet<string> FindHeld(IEnumerable<string> stopping)
    {
        var held = units.Current.Where(unit => unit.Value.IsWaiting).Select(unit => unit.Key).ToHashSet(StringComparer.Ordinal);
        var started = units.Current.Select(unit => (unit.Key, unit.Value.Needs.AddRange(unit.Value.Wants)));
        foreach (string name in stopping.Concat(Volatile.Read(ref _restarting)))
        {
            held.UnionWith([name, .. Dependents.Of(name, started), .. Dependents.TriggersOf(name)]);
        }

        return held;
    }

    /// <inheritdoc cref="RequestDrains.LingerAsync"/>
    public Task LingerAsync(string name, Func<bool> isCalledOff, CancellationToken cancel) =>
        drains.LingerAsync(GroupOf(name), isCalledOff, cancel);

    /// <summary>Returns false if the stop was called off during the delay. The unit then keeps running, and is announced again.</summary>
    public async Task<bool> StopAsync(string name, Func<bool> isCalledOff, CancellationToken cancel)
    {
        await LingerAsync(name, isCalledOff, cancel);
        using var retirement = await RetireAsync(GroupOf(name), isUrgent: false, cancel);
        if (isCalledOff())
        {
            log.StopCalledOff(name);
            return false;
        }

        await publisher.ClearLaunchedAsync(name, cancel);
        using (await _turns.TakeAsync(cancel))
        {
            units.Interrupt([name]);
            units.Interrupt(StartedAgainAfter(name), waitFor: name);
        }

        await runs.BeforeStopAsync(name, staysLoaded: true, cancel);
        await publisher.Kills.ExpectAsync(GroupOf(name), unloaded: null, cancel);
        await manager.StopAsync(name, cancel);
        units.SetLaunched(name, isLaunched: false);
        return true;
    }

    /// <param name="name">The name of the unit.</param>
    /// <param name="isReplacing">Another file of the unit is loaded next, so its dependents start again at once.</param>
    /// <param name="isCutOff">The unit may soon start on another machine, so its stop does not wait for the store or for a delay.</param>
    /// <param name="isPurge">The machine leaves the cluster, so the stop waits for no requests.</param>
    /// <param name="cancel">Cancels the wait. A stop that was requested continues.</param>
    public async Task UnloadAsync(string name, bool isReplacing, bool isCutOff, bool isPurge, CancellationToken cancel)
    {
        using var retirement = await RetireAsync(isCutOff ? [] : GroupOf(name), isUrgent: isPurge, cancel);
        if (watch.IsLive && units.Current.GetValueOrDefault(name) is { IsLaunched: true })
        {
            await TryClearLaunchedAsync(name, cancel);
        }

        using (await _turns.TakeAsync(cancel))
        {
            // The stop may outlast this call. If the unit is wanted again meanwhile, the agent then starts it again.
            units.Interrupt([name]);
            units.Interrupt(StartedAgainAfter(name), waitFor: isReplacing ? null : name);

            // A socket fails if its service cannot start. It gets another try with the service's next file.
            units.Interrupt(isReplacing ? units.TriggersOf(triggered => triggered == name) : []);
        }

        if (watch.IsLive)
        {
            await runs.BeforeStopAsync(name, staysLoaded: false, cancel);
            await publisher.Kills.ExpectAsync(GroupOf(name), unloaded: name, cancel);
        }

        await publisher.Kills.OnUnloadedAsync(name, await manager.UnloadAsync(name, cancel), cancel);
        if (isReplacing)
        {
            units.RemoveForReplacement(name);
        }
        else
        {
            units.Set(name, null);
        }

        await publisher.WithdrawAsync(name, cancel);
    }

    /// <summary>
    /// Stops a launched unit, and starts it when it is down. Returns false if the stop takes too long, or if the agent has other plans for
    /// the unit. The agent's loop then starts it if it is still wanted. The loop also starts the dependents.
    /// </summary>
    /// <param name="isRepair">The unit fails its check, so the stop waits for no requests.</param>
    public async Task<bool> RestartAsync(string name, bool isRepair, CancellationToken cancel)
    {
        ImmutableInterlocked.Update(ref _restarting, all => all.Add(name));
        try
        {
            if (await InterruptAsync(name, isRepair, cancel) is not { } interrupted)
            {
                return false;
            }

            using var turn = await _turns.TakeAsync(cancel);
            if (!ReferenceEquals(units.Current.GetValueOrDefault(name), interrupted))
            {
                return false;
            }

            await units.LaunchAsync(name, cancel);
            return true;
        }
        finally
        {
            ImmutableInterlocked.Update(ref _restarting, all => all.Remove(name));
        }
    }

    /// <summary>
    /// Stops the barred units at once, and marks them as not launched, so that they start again if they still belong to this machine when
    /// the store is back. A unit that has ended for good stays as it is, because it must not run again.
    /// </summary>
    public async Task FenceAsync(Func<string, bool> isBarred, TaskFailures failures, CancellationToken cancel)
    {
        var barred = units.Current.Where(unit => isBarred(unit.Key)).ToDictionary(StringComparer.Ordinal);
        string[] started = [.. barred.Keys.Where(name => barred[name].IsStarted)];
        var states = ImmutableDictionary<string, UnitState>.Empty;
        await failures.TryAsync(new("read units"), async () => states = await manager.ReadStatesAsync([.. barred.Keys], cancel));

        // The cause of an end can take long to read, and the running units must stop before another machine starts them.
        await FenceUnitsAsync([.. barred.Keys.Where(NeedsStop)], failures, cancel);
        foreach (string name in started.Where(name => HasEnded(name) && !barred[name].IsOneTime))
        {
            var end = UnitEnd.Unknown;
            await failures.TryAsync(new("read the end of", name), async () => end = await manager.ReadEndAsync(name, cancel));
            if (end.Cause is not (EndCause.Stopped or EndCause.OwnLimit))
            {
                await FenceUnitsAsync([name], failures, cancel);
            }
        }

        // A timer or another unit may have started one that is not launched.
        bool NeedsStop(string name) => barred[name].IsLaunched
            ? !HasEnded(name)
            : states.TryGetValue(name, out var state) && state.Activity.MayRun() && state.Activity != Activity.Deactivating;

        bool HasEnded(string name) =>
            states.TryGetValue(name, out var state) && state.Activity.IsDown() && state.LastStart != StartResult.Pending;
    }

    private Task<IDisposable> RetireAsync(KeyValuePair<string, LocalUnit>[] group, bool isUrgent, CancellationToken cancel) =>
        health.RetireAsync(group, isUrgent ? Task.CompletedTask : drains.WaitAsync(group, cancel), cancel);

    private async Task FenceUnitsAsync(string[] names, TaskFailures failures, CancellationToken cancel)
    {
        await failures.TryAsync(new("record the fence"), () =>
        {
            units.Interrupt(names);
            Array.ForEach(names, name => units.Interrupt(StartedAgainAfter(name).Except(names), waitFor: name));
        });
        await Task.WhenAll(names.Select(name => failures.TryAsync(new("fence", name), async () =>
        {
            await manager.StopAsync(name, cancel);
            units.SetLaunched(name, isLaunched: false);
        })));
    }

    /// <summary>Stops the unit for a restart. Returns its record when it is down, or null if it must not start or does not stop.</summary>
    private async Task<LocalUnit?> InterruptAsync(string name, bool isRepair, CancellationToken cancel)
    {
        if (!isRepair)
        {
            await LingerAsync(name, isCalledOff: () => false, cancel);
        }

        using var retirement = await RetireAsync(GroupOf(name), isUrgent: isRepair, cancel);
        LocalUnit interrupted;
        using (await _turns.TakeAsync(cancel))
        {
            if (units.Current.GetValueOrDefault(name) is not { IsLaunched: true, IsWaiting: false })
            {
                return null;
            }

            units.Interrupt([name, .. StartedAgainAfter(name)]);
            interrupted = units.Current[name];
        }

        await manager.StopAsync(name, CancellationToken.None);
        long begun = time.GetTimestamp();
        while (!(await manager.ReadStatesAsync([name], cancel)).GetValueOrDefault(name, UnitState.NotFound).Activity.IsDown())
        {
            if (time.GetElapsedTime(begun) > _longestRestart)
            {
                return null;
            }

            await Task.Delay(_poll, time, cancel);
        }

        return interrupted;
    }

    /// <summary>A purge must stop units even if the store is unreachable. The key then expires, or RegistryCare removes it.</summary>
    private Task<bool> TryClearLaunchedAsync(string name, CancellationToken cancel) =>
        ExpectedFailure.TryAsync(publisher.ClearLaunchedAsync(name, cancel), why => log.TaskFailed($"heartbeat of Unit({name})", why));

    private ImmutableArray<string> DependentsOf(string name) =>
        Dependents.Of(name, units.Current.Select(unit => (unit.Key, unit.Value.Needs)));

    /// <summary>A command that runs once passes the stop on to its own dependents, but must not run again.</summary>
    private string[] StartedAgainAfter(string name) =>
        [.. DependentsOf(name).Where(other => units.Current.GetValueOrDefault(other) is { IsOneTime: false })];

    private KeyValuePair<string, LocalUnit>[] GroupOf(string name)
    {
        var current = units.Current;
        var members = DependentsOf(name).Prepend(name).Where(current.ContainsKey);
        return [.. members.Select(member => KeyValuePair.Create(member, current[member]))];
    }
}
