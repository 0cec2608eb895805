using System.Collections.Immutable;
using Coreutil.Core.Linux;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Units;

namespace Coreutil.Fleet.Agent.Inspection;

/// <summary>What does the work of a unit at present.</summary>
public abstract record Workload
{
    /// <summary>The unit has neither a process nor a container.</summary>
    public sealed record None : Workload;

    /// <param name="Pids">The main process is the first one.</param>
    public sealed record Processes(ImmutableArray<int> Pids) : Workload;

    public sealed record InContainer(RunningContainer Container) : Workload;

    /// <summary>The unit runs, but its work cannot be found.</summary>
    public sealed record Unknown(string Reason) : Workload;
}

/// <summary>Finds the workloads of this machine's units. The client of a container engine never stands in for its container.</summary>
public sealed class Workloads(IUnitManager manager, LocalUnits units, MachineContainers containers)
{
    private static readonly string[] _clients = ["docker", "docker-compose", "podman", "podman-compose", "conmon"];

    public IEnumerable<string> Units => units.Current.Keys;

    public async Task<Workload> FindAsync(string name, CancellationToken cancel)
    {
        try
        {
            return units.Current.TryGetValue(name, out var unit) ? await FindAsync(name, unit, cancel) : new Workload.None();
        }
        catch (Exception failure) when (failure is IOException or UnitManagerException)
        {
            return new Workload.Unknown(failure.Message);
        }
    }

    /// <summary>Kills the processes of a unit, and its container, which may be outside the unit.</summary>
    public async Task KillAsync(string name, CancellationToken cancel)
    {
        foreach (int pid in await manager.ReadProcessesAsync(name, cancel))
        {
            _ = LibC.Kill(pid, LibC.SignalKill);
        }

        if (units.Current.GetValueOrDefault(name)?.Container is { } named && await containers.FindRunningAsync(named, cancel) is { } running)
        {
            await new EngineClient(running.Engine, containers.ClientOf(running.Engine)).RunAsync(["kill", running.Id], cancel);
        }
    }

    /// <summary>
    /// True if the unit was stopped or has finished. A service that has failed, and any unit that waits for its restart, have not.
    /// </summary>
    public async Task<bool> HasEndedAsync(string name, CancellationToken cancel)
    {
        if (units.Current.GetValueOrDefault(name) is not { IsStarted: true } unit)
        {
            return true;
        }

        try
        {
            var state = (await manager.ReadStatesAsync([name], cancel)).GetValueOrDefault(name, UnitState.NotFound);
            return state.HasExited || state.Activity == Activity.Inactive || (unit.IsOneTime && state.Activity == Activity.Failed);
        }
        catch (Exception failure) when (failure is IOException or UnitManagerException)
        {
            return false;
        }
    }

    /// <summary>
    /// Returns the IDs of the containers that have outlasted a stopped unit, as they do while a dockerd with live-restore is away.
    /// </summary>
    public async Task<string[]> ListLeftBehindAsync(CancellationToken cancel)
    {
        var loaded = units.Current;
        var launched = loaded.Keys.Where(name => loaded[name].IsLaunched);
        var startedByOthers = launched.SelectMany(name => Dependents.NeedsOf(name, ListStartedBy)).ToHashSet();
        var ids = new List<string>();
        foreach (var sharing in loaded.GroupBy(unit => unit.Value.Container, unit => unit.Key))
        {
            if (sharing.Key is not { Engine: ContainerEngine.Docker } container || !sharing.All(IsStopped))
            {
                continue;
            }

            // The states are read last. Each start creates a new container, so this ID cannot belong to a later one.
            var running = await containers.FindRunningAsync(container, cancel);
            var states = await manager.ReadStatesAsync([.. sharing], cancel);
            if (running is not null && sharing.All(name => states.TryGetValue(name, out var state) && state.Activity.IsDown()))
            {
                ids.Add(running.Id);
            }
        }

        return [.. ids];

        ImmutableArray<string> ListStartedBy(string name) =>
            loaded.TryGetValue(name, out var unit) ? [.. unit.Needs.Concat(unit.Wants).Append(unit.Triggered).OfType<string>()] : [];

        bool IsStopped(string name) =>
            loaded[name] is { IsLaunched: false, Application.Container: not null } && !startedByOthers.Contains(name);
    }

    private async Task<Workload> FindAsync(string name, LocalUnit unit, CancellationToken cancel)
    {
        var pids = await manager.ReadProcessesAsync(name, cancel);

        // The container of a stopped unit may have the name of another unit's container.
        bool mayRun = unit.IsStarted || !pids.IsEmpty;
        if (mayRun && unit.Container is { } named && await containers.FindRunningAsync(named, cancel) is { } running)
        {
            return new Workload.InContainer(running);
        }

        if (pids.IsEmpty)
        {
            return new Workload.None();
        }

        if (unit is { IsInContainer: true, Container: { } missing })
        {
            return new Workload.Unknown($"its container {missing.Name} does not run");
        }

        return unit.IsInContainer && pids.Any(IsClient)
            ? new Workload.Unknown("fleetd cannot find its container: give it a --name, and run Podman as fleetd's user")
            : new Workload.Processes(pids);
    }

    private static bool IsClient(int pid) => _clients.Contains(SmallFile.TryReadText($"/proc/{pid}/comm")?.TrimEnd());
}
