using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Scheduling;

/// <summary>A working copy of the cluster during scheduling: the units and the load of each machine.</summary>
internal sealed class Board
{
    private readonly List<Job> _globals = [];
    private readonly Dictionary<string, List<Job>> _placed = new(StringComparer.Ordinal);
    private readonly Dictionary<string, ImmutableArray<Job>> _units = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Resources> _resources = new(StringComparer.Ordinal);
    private readonly SortedSet<(int Load, string MachineId)> _byLoad =
        new(Comparer<(int Load, string MachineId)>.Create((one, other) => one.Load != other.Load ? one.Load.CompareTo(other.Load) : string.CompareOrdinal(one.MachineId, other.MachineId)));

    public Board(ClusterState state)
    {
        Machines = state.Machines;
        foreach (var job in state.Jobs.Values.Where(job => job.TargetState != TargetState.Inactive))
        {
            if (job.IsGlobal)
            {
                _globals.Add(job);
            }
            else if (job.TargetMachine is { } machineId)
            {
                PlacedOn(machineId).Add(job);
            }
        }

        foreach (string id in Machines.Keys)
        {
            Recount(id);
        }
    }

    public ImmutableSortedDictionary<string, MachineState> Machines { get; }

    /// <summary>The machines, sorted by load and then by ID.</summary>
    public IEnumerable<MachineState> ByLoad => _byLoad.Select(entry => Machines[entry.MachineId]);

    /// <summary>The jobs that are scheduled to the machine, without global units.</summary>
    public IReadOnlyList<Job> JobsOn(string machineId) => _placed.TryGetValue(machineId, out var jobs) ? jobs : [];

    public IEnumerable<Job> AllJobs => _placed.Values.SelectMany(jobs => jobs);

    /// <summary>The units of the machine: its scheduled jobs, and all global units that fit beside them.</summary>
    public ImmutableArray<Job> UnitsOn(string machineId) => _units.TryGetValue(machineId, out var units) ? units : [];

    /// <summary>The units that the machine would have without this job. They include global units that the job keeps away.</summary>
    public ImmutableArray<Job> UnitsWithout(Job job, MachineState machine) => Placement.UnitsOn(machine, JobsOn(machine.Id).Where(other => other.Name != job.Name), _globals);

    public IEnumerable<string> MachinesOf(Job job) => job.IsGlobal ? Machines.Keys.Where(id => UnitsOn(id).Any(unit => unit.Name == job.Name))
        : job.TargetMachine is { } machineId ? [machineId] : [];

    /// <summary>Returns the job, and all jobs of the machine that <c>MachineOf=</c> ties to it in either direction.</summary>
    public ImmutableArray<Job> GroupOf(Job job, string machineId)
    {
        List<Job> group = [job];
        for (int next = 0; next < group.Count; next++)
        {
            var one = group[next];
            group.AddRange([.. JobsOn(machineId).Where(other =>
                (one.Requirements.Peers.Contains(other.Name) || other.Requirements.Peers.Contains(one.Name)) && group.TrueForAll(known => known.Name != other.Name))]);
        }

        return [.. group.OrderBy(one => one.Requirements.Peers.Count).ThenBy(one => one.Name, StringComparer.Ordinal)];
    }

    public ImmutableArray<ImmutableArray<Job>> GroupsOn(string machineId) => [.. JobsOn(machineId).Select(job => GroupOf(job, machineId)).DistinctBy(group => group[0].Name)];

    public MachineUse UseOf(MachineState machine) => new(_resources[machine.Id], machine.Memory, machine.Cpus);

    /// <summary>Returns the share of the machine's memory or processors that its units may use with these needs, whichever share is larger.</summary>
    public double PressureOn(MachineState machine, Resources needs)
    {
        var sum = _resources[machine.Id].Plus(needs);

        // A machine that reports no size counts as full.
        return machine is { Memory: > 0, Cpus: > 0 } ? Math.Max(sum.Memory / machine.Memory, sum.Cpus / machine.Cpus) : 1;
    }

    /// <summary>Returns the best machine that fits. That is the one with the least pressure if there are needs, and then the one with the fewest units.</summary>
    public MachineState? Choose(Resources needs, Func<MachineState, bool> fits) => needs == default
        ? ByLoad.FirstOrDefault(fits)
        : ByLoad.Aggregate((MachineState?)null, (best, machine) => (best is null || PressureOn(machine, needs) < PressureOn(best, needs)) && fits(machine) ? machine : best);

    public void Place(Job job, string machineId)
    {
        PlacedOn(machineId).Add(job);
        Recount(machineId);
    }

    public void Take(Job job, string machineId)
    {
        PlacedOn(machineId).RemoveAll(other => other.Name == job.Name);
        Recount(machineId);
    }

    private List<Job> PlacedOn(string machineId)
    {
        if (!_placed.TryGetValue(machineId, out var jobs))
        {
            _placed[machineId] = jobs = [];
        }

        return jobs;
    }

    private void Recount(string machineId)
    {
        if (!Machines.TryGetValue(machineId, out var machine))
        {
            return;
        }

        if (_units.TryGetValue(machineId, out var before))
        {
            _byLoad.Remove((before.Length, machineId));
        }

        var after = Placement.UnitsOn(machine, JobsOn(machineId), _globals);
        _units[machineId] = after;
        _resources[machineId] = Resources.Sum(after);
        _byLoad.Add((after.Length, machineId));
    }
}
