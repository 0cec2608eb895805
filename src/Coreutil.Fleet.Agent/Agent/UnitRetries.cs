using System.Collections.Concurrent;
using System.Collections.Immutable;
using Coreutil.Core.Go;
using Coreutil.Fleet.Registry;
using Coreutil.Units;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Starts a service with <c>Restart=always</c> again where the unit manager does not: after the default start limit, and after the
/// return of a unit that it needs. The unit manager tells why the service is down, so a new fleetd loses only the pauses.
/// </summary>
public sealed class UnitRetries(IUnitManager manager, LocalUnits units, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan _firstPause = TimeSpan.FromSeconds(2);

    /// <summary>The interval of the default start limit. The unit manager would refuse an earlier start.</summary>
    private static readonly TimeSpan _firstPauseAfterLimit = TimeSpan.FromSeconds(10);

    /// <summary>A service that stays up for this time gets the first pause again.</summary>
    private static readonly TimeSpan _longestPause = TimeSpan.FromMinutes(2);

    private readonly TaskFailures _failures = new(log);
    private readonly ConcurrentDictionary<string, (long Since, bool IsDue)> _down = new(StringComparer.Ordinal);
    private readonly ConcurrentDictionary<string, (int Count, long LastDown)> _tries = new(StringComparer.Ordinal);

    /// <summary>Called when <see cref="Due"/> gets a task.</summary>
    public Action? OnDue { get; set; }

    /// <summary>True while a service waits. The unit manager reports neither the end of a pause nor the start of a host's unit.</summary>
    public bool IsWaiting => !_down.IsEmpty;

    public IEnumerable<AgentTask> Due => _down.Where(unit => unit.Value.IsDue).Select(unit => unit.Key).Order(StringComparer.Ordinal)
        .Select(name => new AgentTask.Retry(name, "it has Restart=always, and the unit manager does not start it again"));

    /// <summary>Returns what the unit waits for, or null if the agent will not start it again.</summary>
    public async Task<UnitTrouble?> ObserveAsync(string name, LocalUnit unit, UnitState state, CancellationToken cancel)
    {
        NoteRecovery(name, state);
        Outage? outage = null;
        if (unit is { IsStarted: true, IsOneTime: false } && state.Activity.IsDown())
        {
            await _failures.TryAsync(new("the end of", name), async () => outage = await ReadOutageAsync(name, cancel));
        }

        if (outage is null)
        {
            _down.TryRemove(name, out _);
            return null;
        }

        var pause = PauseOf(outage.Cause, _tries.GetValueOrDefault(name).Count);
        long since = _down.TryGetValue(name, out var down) ? down.Since : time.GetTimestamp();
        bool isDue = outage.Awaited is null && time.GetElapsedTime(since) >= pause;
        _down[name] = (since, isDue);
        if (isDue && !down.IsDue)
        {
            OnDue?.Invoke();
        }

        return Describe(outage, pause);
    }

    /// <summary>Returns false without a start if an administrator has stopped or started something since the last look.</summary>
    public async Task<bool> RetryAsync(string name, CancellationToken cancel)
    {
        var outage = await ReadOutageAsync(name, cancel);
        if (outage is not { Awaited: null } || units.Current.GetValueOrDefault(name) is not { IsStarted: true })
        {
            return false;
        }

        _tries[name] = (_tries.GetValueOrDefault(name).Count + 1, time.GetTimestamp());
        _down[name] = (time.GetTimestamp(), IsDue: false);
        await units.LaunchAsync(name, cancel);
        return true;
    }

    /// <inheritdoc cref="UnitRepairs.Forget"/>
    public void Forget(string name)
    {
        _down.TryRemove(name, out _);
        _tries.TryRemove(name, out _);
    }

    private static TimeSpan PauseOf(EndCause cause, int tries)
    {
        var first = cause == EndCause.StartFailed ? _firstPauseAfterLimit : _firstPause;
        return TimeSpan.FromSeconds(Math.Min(Math.ScaleB(first.TotalSeconds, tries), _longestPause.TotalSeconds));
    }

    private static UnitTrouble Describe(Outage outage, TimeSpan pause)
    {
        if (outage.Awaited is { } awaited)
        {
            return new(TroubleCode.WaitsForDependency, $"needs {awaited}, and is started again when that is back");
        }

        string what = outage.Cause == EndCause.StartFailed ? "has failed too often" : "is down because of a unit that it needs";
        return new(TroubleCode.WaitsForRetry, $"{what}, and is started again after a pause of {GoDuration.Format(pause)}");
    }

    private void NoteRecovery(string name, UnitState state)
    {
        if (!_tries.TryGetValue(name, out var tries))
        {
            return;
        }

        if (!state.Activity.IsUp())
        {
            _tries.TryUpdate(name, (tries.Count, time.GetTimestamp()), tries);
        }
        else if (time.GetElapsedTime(tries.LastDown) >= _longestPause)
        {
            _tries.TryRemove(name, out _);
        }
    }

    private async Task<Outage?> ReadOutageAsync(string name, CancellationToken cancel)
    {
        var end = await manager.ReadEndAsync(name, cancel);
        if (end is not { RestartsAlways: true, Cause: EndCause.Dependency or EndCause.StartFailed })
        {
            return null;
        }

        ImmutableArray<string> group = [name, .. end.Needs];
        for (int next = 1; next < group.Length; next++)
        {
            var need = await manager.ReadEndAsync(group[next], cancel);
            if (await IsAwaitedAsync(group[next], need.Cause, cancel))
            {
                return new(end.Cause, group[next]);
            }

            group = group.AddRange(need.Needs.Except(group));
        }

        return new(end.Cause, Awaited: null);
    }

    /// <summary>The start of a service also starts the units that it needs. Returns true if that must not happen to this one.</summary>
    private async Task<bool> IsAwaitedAsync(string need, EndCause cause, CancellationToken cancel)
    {
        if (cause is EndCause.Pending or EndCause.Stopped or EndCause.OwnLimit)
        {
            return true;
        }

        if (cause == EndCause.None || units.Current.GetValueOrDefault(need) is not { IsLaunched: true } launched)
        {
            return false;
        }

        if (launched.IsOneTime)
        {
            // The start would repeat a failed migration, or skip a failed job and go on.
            var states = await manager.ReadStatesAsync([need], cancel);
            return states.GetValueOrDefault(need).LastStart == StartResult.Failed;
        }

        // A launched unit that has ended by itself follows its own Restart=.
        return cause != EndCause.Dependency;
    }

    /// <param name="Awaited">The first unit that must come back before the service, or null.</param>
    private sealed record Outage(EndCause Cause, string? Awaited);
}
