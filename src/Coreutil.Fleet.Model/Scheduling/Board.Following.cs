using Coreutil.Fleet.Jobs;
using Coreutil.Units;

namespace Coreutil.Fleet.Scheduling;

// How the planner keeps one board between its passes.
public sealed partial class Board
{
    /// <summary>
    /// Makes this board equal to a new one of the state, and so takes back all moves. The work depends only on the units of the machines
    /// that have changed.
    /// </summary>
    /// <param name="units">At least the jobs that differ from the board's last state. None of them may be global.</param>
    /// <param name="machineIds">At least the machines that differ from it.</param>
    public void Follow(ClusterState state, IEnumerable<string> units, IEnumerable<string> machineIds)
    {
        var changed = machineIds.Where(id => !ReferenceEquals(Machines.GetValueOrDefault(id), state.Machines.GetValueOrDefault(id)))
            .Concat(_moved.Values.OfType<string>())
            .ToHashSet(StringComparer.Ordinal);
        var arrivals = new Mentions();
        foreach (string name in units.Union(_moved.Keys))
        {
            var (before, after) = (_jobs.GetValueOrDefault(name), state.Jobs.GetValueOrDefault(name));
            if (ReferenceEquals(before, after) && !_moved.ContainsKey(name))
            {
                continue;
            }

            FollowNames(name, before, after);
            changed.UnionWith(new[] { before?.TargetMachine, after?.TargetMachine }.OfType<string>());
            if (after?.TargetMachine is { } machineId)
            {
                arrivals.Add(name, [machineId]);
            }
        }

        // Only registered machines count for the spread, so the old units leave it before the new machines are known.
        foreach (string id in changed)
        {
            CountInstances(JobsOn(id).Jobs, id, -1);
        }

        (Machines, _jobs, _data) = (state.Machines, state.Jobs, state.Data);
        _moved.Clear();
        foreach (string id in changed)
        {
            Refill(id, [.. JobsOn(id).Jobs.Select(job => job.Name).Union(arrivals.Of(id)).Order(StringComparer.Ordinal)]);
        }
    }

    private void FollowNames(string name, Job? before, Job? after)
    {
        if (before?.Requirements.Triggered is { } earlier)
        {
            _triggers.Remove(name, [earlier]);
        }

        if (after?.Requirements.Triggered is { } service)
        {
            _triggers.Add(name, [service]);
        }

        _followers.Remove(name, before?.Requirements.Peers ?? []);
        _followers.Add(name, after?.Requirements.Peers ?? []);
    }

    /// <summary>Gives the machine those of the sorted units that are placed on it.</summary>
    private void Refill(string machineId, string[] names)
    {
        foreach (var job in JobsOn(machineId).Jobs)
        {
            DataUsers.Remove(job, machineId);
        }

        _placed.Remove(machineId);
        foreach (var job in names.Select(_jobs.GetValueOrDefault).OfType<Job>().Where(job => PlaceOf(job) == machineId))
        {
            Add(job, machineId);
        }

        CountInstances(JobsOn(machineId).Jobs, machineId, 1);
        Recount(machineId);
    }
}
