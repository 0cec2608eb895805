using System.Collections.Immutable;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Keeps the units down that a user has stopped. A unit that needs one of them waits. A unit that only wants one must run, so the
/// stopped unit gets a <see cref="StartBar"/>. A timer, socket or path may still start its service.
/// </summary>
/// <param name="file">Lists the stops that it has seen, so that the next fleetd does not end a run that a timer has begun.</param>
public sealed class UserStops(IUnitManager manager, LocalUnits units, string file)
{
    private ImmutableHashSet<string>? _seen;

    /// <summary>Returns the stopped units that a start of this one would start too.</summary>
    public ImmutableArray<string> FindStoppedNeeds(string name, Assignment orders) =>
        [.. NeedsOf(name).Where(need => StoppedIn(orders).Any(unit => unit.Name == need))];

    /// <summary>
    /// Counts the unit of each new stop as launched and interrupted. The agent then stops it, also if another unit has started it.
    /// </summary>
    /// <exception cref="IOException">A record cannot be read or written.</exception>
    public void Notice(Assignment orders)
    {
        var before = _seen ?? [.. File.Exists(file) ? File.ReadAllLines(file) : []];
        _seen = [.. StoppedIn(orders).Select(LineOf)];
        foreach (var unit in StoppedIn(orders).Where(unit => !before.Contains(LineOf(unit))))
        {
            if (units.Current.GetValueOrDefault(unit.Name) is { IsLaunched: false })
            {
                units.Hold(unit.Name, []);
            }
        }

        if (!_seen.SetEquals(before))
        {
            AtomicFile.WriteForThisBoot(file, Encoding.UTF8.GetBytes(string.Join('\n', _seen)));
        }
    }

    /// <summary>Returns the units that a start of this one would start before their own launch.</summary>
    public IEnumerable<string> FindUnlaunchedNeeds(string name, Assignment orders)
    {
        var current = units.Current;
        return Dependents.NeedsOf(name, other => current.GetValueOrDefault(other) is { } unit ? [.. unit.Needs, .. unit.Wants] : [])
            .Where(need => current.GetValueOrDefault(need) is { IsStarted: false })
            .Where(need => orders.Units.Any(unit => unit.Name == need && unit.TargetState == TargetState.Launched));
    }

    /// <summary>Returns the tasks that add or remove a <see cref="StartBar"/>.</summary>
    /// <param name="loaded">The units that got a new file since the last read.</param>
    public AgentTask[] PlanBars(Assignment orders, IEnumerable<string> loaded)
    {
        var current = units.Current;
        var wanted = current.SelectMany(unit => unit.Value.Wants.SelectMany(name => NeedsOf(name).Add(name).Remove(unit.Key)));
        var stopped = StoppedIn(orders).Select(unit => unit.Name).Where(current.ContainsKey);
        string[] needed = [.. stopped.Where(name => wanted.Contains(name) && units.TriggersOf(name.Equals).Length == 0)];
        string[] present = [.. units.Barred.Except(loaded).Where(current.ContainsKey).Order(StringComparer.Ordinal)];
        return
        [
            .. needed.Except(present).Select(name => new AgentTask.Bar(name, "it is stopped, and another unit wants it", IsBarred: true)),
            .. present.Except(needed).Select(name => new AgentTask.Bar(name, "it may start again", IsBarred: false)),
        ];
    }

    public async Task SetBarAsync(AgentTask.Bar task, CancellationToken cancel)
    {
        if ((await manager.ReadLoadedUnitsAsync(cancel)).TryGetValue(task.UnitName, out string? text))
        {
            await manager.LoadAsync(task.UnitName, task.IsBarred ? StartBar.AddTo(text) : StartBar.RemoveFrom(text), cancel);
        }
    }

    private static IEnumerable<DesiredUnit> StoppedIn(Assignment orders) => orders.Units.Where(unit => unit.StopId is not null);

    private static string LineOf(DesiredUnit unit) => $"{unit.Name} {unit.StopId}";

    private ImmutableArray<string> NeedsOf(string name) =>
        Dependents.NeedsOf(name, other => units.Current.GetValueOrDefault(other)?.Needs ?? []);
}
