using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>Finds the units that a lost machine keeps down. The way back to an old version waits for none of them.</summary>
internal sealed class LostMachines(ClusterState state)
{
    private HashSet<string> Units => field ??= FindUnits();

    /// <summary>True if the unit stays on a lost machine.</summary>
    public bool Have(string unit) => Units.Contains(unit);

    public bool HaveInstanceOf(string service) => Units.Any(unit => Instance.ServiceOf(unit) == service);

    /// <summary>True for such a unit, and for one that needs its service and may therefore fail with any file.</summary>
    public bool Affect(string unit)
    {
        if (Units.Count == 0 || !state.Jobs.ContainsKey(unit))
        {
            return false;
        }

        return Have(unit) || new DependencyGraph(state.Jobs, [unit]).FindNeeded(unit).Any(HaveInstanceOf);
    }

    private HashSet<string> FindUnits()
    {
        var board = new Lazy<Board>(() => new(state));
        var absent = state.Jobs.Values.Where(job => job.TargetMachine is { } id && !state.Machines.ContainsKey(id));
        return [.. absent.Where(job => Schedule.IsOnLostMachine(job, state, board.Value)).Select(job => job.Name)];
    }
}
