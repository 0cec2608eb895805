using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Supplies;
using Coreutil.Units;

namespace Coreutil.Fleet.Agent;

/// <summary>Keeps the <see cref="StartGuard"/> in the loaded files, and takes over the units that it has refused.</summary>
public sealed class UnitGuards(StartGuard guard, IUnitManager manager, LocalUnits units)
{
    /// <summary>The units whose last start was refused, as of this pass.</summary>
    public string[] Held { get; private set; } = [];

    /// <summary>
    /// Call it before the tasks of a pass are planned. A refused unit is owed a start, which waits for the data like any other. A job is
    /// not, because its run has failed.
    /// </summary>
    /// <exception cref="IOException">A record cannot be written.</exception>
    public void Follow(Assignment orders)
    {
        var current = units.Current;
        Held = [.. current.Where(unit => unit.Value.NeedsGuard && guard.IsHeld(unit.Key)).Select(unit => unit.Key)];
        units.Interrupt(Held.Where(name => current[name] is { IsStarted: true, Application.IsJob: false }).ToArray());
        guard.Keep([.. current.Keys, .. orders.Units.Select(unit => unit.Name)], [.. orders.Copies]);
    }

    /// <summary>Call it when a held unit has its data again. The refused starts may have used up its start limit.</summary>
    public async Task ReleaseAsync(string name, CancellationToken cancel)
    {
        await manager.ResetFailedAsync(name, cancel);
        guard.Release(name);
    }

    /// <summary>Returns the file with its guard, if the unit needs one.</summary>
    public string Complete(string name, string loaded)
    {
        if (!units.Recognise(name, loaded).NeedsGuard)
        {
            return loaded;
        }

        guard.CreateFolder(name);
        return LoadedText.WithGuard(loaded, guard.CommandOf(name));
    }

    /// <summary>Returns a task for each file that an earlier release has loaded, or a program at another path.</summary>
    /// <param name="replaced">The units that got a new file since the last read.</param>
    public AgentTask[] Plan(IReadOnlySet<string> replaced) =>
    [
        .. from unit in units.Current
           where unit.Value.NeedsGuard && !replaced.Contains(unit.Key)
           where units.Loaded.TryGetValue(unit.Key, out string? loaded) && LoadedText.GuardOf(loaded) != guard.CommandOf(unit.Key)
           select new AgentTask.Guard(unit.Key, "its file lacks the guard for its data"),
    ];

    public async Task AddAsync(string name, CancellationToken cancel)
    {
        if ((await manager.ReadLoadedUnitsAsync(cancel)).TryGetValue(name, out string? loaded))
        {
            string guarded = Complete(name, StartBar.RemoveFrom(loaded));
            await manager.LoadAsync(name, StartBar.IsIn(loaded) ? StartBar.AddTo(guarded) : guarded, cancel);
        }
    }
}
