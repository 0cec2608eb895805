using Coreutil.Fleet.Backups;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Supplies;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// The agent's side of the <see cref="StartGuard"/>. That is a command in the loaded file of each strict service, which fails a start if
/// the service's data directory has vanished. This class adds the command, and lets a refused unit start again when its data is back.
/// </summary>
public sealed class UnitGuards(StartGuard guard, IUnitManager manager, LocalUnits units)
{
    // The file of a deployed unit does not show that it is strict, but the engine has its copies watched.
    private HashSet<string> _watched = [];

    /// <summary>The units whose last start was refused, as of this pass.</summary>
    public string[] Held { get; private set; } = [];

    /// <summary>
    /// Finds the refused units, and deletes the guards that are no longer needed. Call it before the tasks of a pass are planned.
    /// </summary>
    /// <exception cref="IOException">A record cannot be written.</exception>
    public void Follow(Assignment orders)
    {
        var current = units.Current;
        _watched = [.. orders.Copies.Where(copy => !copy.IsFirst).Select(copy => copy.Unit)];
        Held = [.. current.Where(unit => NeedsGuard(unit.Key, unit.Value) && guard.IsHeld(unit.Key)).Select(unit => unit.Key)];

        // The agent starts an interrupted unit again, and that start waits for the data like any other. A job's run has failed instead.
        string[] owedStart = [.. Held.Where(name => current[name] is { IsStarted: true, Application.IsJob: false })];
        units.Interrupt(owedStart);

        HashSet<string> presentOrComing = [.. current.Keys, .. orders.Units.Select(unit => unit.Name)];
        guard.RemoveAllExcept(presentOrComing, [.. orders.Copies]);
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
        if (!NeedsGuard(name, units.Recognise(name, loaded)))
        {
            return loaded;
        }

        guard.CreateFolder(name);
        return LoadedText.WithGuard(loaded, guard.CommandOf(name));
    }

    /// <summary>
    /// Returns a task for each loaded file without the right guard. An earlier release has loaded it without one, or coreutil has moved
    /// to another path since.
    /// </summary>
    /// <param name="replaced">The units that got a new file since the last read.</param>
    public AgentTask[] Plan(IReadOnlySet<string> replaced) =>
    [
        .. from unit in units.Current
           where NeedsGuard(unit.Key, unit.Value) && !replaced.Contains(unit.Key)
           where units.Loaded.TryGetValue(unit.Key, out string? loaded) && LoadedText.GuardOf(loaded) != guard.CommandOf(unit.Key)
           select new AgentTask.Guard(unit.Key, "its file lacks the guard for its data"),
    ];

    /// <summary>Carries out such a task: it loads the unit's file again, with the guard. The unit keeps running.</summary>
    public async Task AddAsync(string name, CancellationToken cancel)
    {
        if ((await manager.ReadLoadedUnitsAsync(cancel)).TryGetValue(name, out string? loaded))
        {
            // The bar is another addition to the file, which keeps a stopped unit from starting. It must stay at the end.
            string guarded = Complete(name, StartBar.RemoveFrom(loaded));
            await manager.LoadAsync(name, StartBar.IsIn(loaded) ? StartBar.AddTo(guarded) : guarded, cancel);
        }
    }

    private bool NeedsGuard(string name, LocalUnit unit) =>
        unit.NeedsGuard || (_watched.Contains(name) && UnitName.Suffix(name) == "service");
}
