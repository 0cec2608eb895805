using System.Collections.Concurrent;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units;
using Coreutil.Units.Files;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Records the units that a stop of the agent had to kill. The record is written before the unit's state shows its end, so a command that
/// has waited for the stop finds it. A unit that was down before the stop does not count, however it has ended.
/// </summary>
public sealed class ForcedStops(IRegistry registry, IUnitManager manager, string machineId, TimeProvider time, ILogger log)
{
    /// <summary>An engine's client ends with this code if its container got SIGKILL.</summary>
    private const int Killed = LastRun.BySignal + 9;

    private readonly ConcurrentDictionary<string, (LocalUnit Unit, bool IsUnloading)> _stopping = new(StringComparer.Ordinal);

    /// <summary>Returns the setting that would have given the unit more time, or null unless it was killed for lack of time.</summary>
    /// <param name="run">The run that a stop has ended.</param>
    public static string? FindSetting(LocalUnit unit, LastRun run)
    {
        const string OfService = "TimeoutStopSec= in [Service]";
        if (run.HasTimedOut)
        {
            return OfService;
        }

        if (run.ExitCode != Killed)
        {
            return null;
        }

        if (unit.Application.Container is not { } container)
        {
            // A file with "docker kill" or "docker rm -f" asks for the kill.
            var commands = new UnitFile(UnitText.Read(unit.Text ?? "")).ListValues("Service", "ExecStop");
            bool waitsForEnd = unit.IsInContainer && commands.Any(command => command.Split(' ').Contains("stop"));
            return waitsForEnd ? "the time of its container's stop in ExecStop=" : null;
        }

        return container.One("StopTimeout") switch
        {
            // Without a time of its own, the container gets that of the service.
            null => OfService,
            "0" => null,
            _ => "StopTimeout= in [Container]",
        };
    }

    /// <summary>Notes which of the units run. Their stop must follow.</summary>
    /// <param name="unloaded">The unit whose end comes with <see cref="OnUnloadedAsync"/>, or null.</param>
    public async Task ExpectAsync(KeyValuePair<string, LocalUnit>[] group, string? unloaded, CancellationToken cancel)
    {
        var states = await manager.ReadStatesAsync([.. group.Select(unit => unit.Key)], cancel);
        foreach (var (name, unit) in group)
        {
            var activity = states.GetValueOrDefault(name, UnitState.NotFound).Activity;
            if (activity.IsUp() || activity == Activity.Deactivating)
            {
                _stopping[name] = (unit, IsUnloading: name == unloaded);
            }
        }
    }

    /// <summary>Judges the stop of a unit if this state shows its end.</summary>
    public async Task ObserveAsync(string name, UnitState state, CancellationToken cancel)
    {
        if (state.Activity.MayRun() || !_stopping.TryGetValue(name, out var stop))
        {
            return;
        }

        // An unload may have made the manager forget the run since the state was read.
        var run = state.Activity == Activity.Failed ? await manager.ReadLastRunAsync(name, cancel) : default;
        string? setting = FindSetting(stop.Unit, run);
        if (setting is not null || !stop.IsUnloading)
        {
            await EndAsync(name, setting, cancel);
        }
    }

    /// <summary>Judges the stop of a unit that is about to start again, which makes the manager forget its last run.</summary>
    public async Task BeforeStartAsync(string name, CancellationToken cancel)
    {
        if (_stopping.ContainsKey(name))
        {
            await ObserveAsync(name, (await manager.ReadStatesAsync([name], cancel)).GetValueOrDefault(name, UnitState.NotFound), cancel);
            _stopping.TryRemove(name, out _);
        }
    }

    public Task OnUnloadedAsync(string name, LastRun run, CancellationToken cancel) =>
        _stopping.TryGetValue(name, out var stop) ? EndAsync(name, FindSetting(stop.Unit, run), cancel) : Task.CompletedTask;

    private async Task EndAsync(string name, string? setting, CancellationToken cancel)
    {
        if (_stopping.TryRemove(name, out _) && setting is not null)
        {
            var write = registry.NoteForcedStopAsync(new(name, machineId, time.GetUtcNow(), setting), cancel);
            await ExpectedFailure.TryAsync(write, why => log.TaskFailed($"the record of the kill of Unit({name})", why));
        }
    }
}
