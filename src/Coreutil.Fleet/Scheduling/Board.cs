using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Scheduling;

/// <summary>A working copy of the cluster during scheduling: the units and the load of each machine.</summary>
internal sealed class Board
{
    private readonly UnitIndex _noJobs = new();
    private readonly List<Job> _globals = [];
    private readonly Dictionary<string, UnitIndex> _placed = new(StringComparer.Ordinal);
    private readonly Dictionary<string, MachineUnits> _units = new(StringComparer.Ordinal);
    private readonly SortedSet<(int Load, string MachineId)> _byLoad =
        new(Comparer<(int Load, string MachineId)>.Create((one, other) => one.Load != other.Load ? one.Load.CompareTo(other.Load) : string.CompareOrdinal(one.MachineId, other.MachineId)));

    private readonly ImmutableSortedDictionary<string, Job> _jobs;

    // The timers, sockets and paths with their services, in both directions.
    private readonly Dictionary<string, List<Job>> _partners = new(StringComparer.Ordinal);

    // The jobs whose machine differs from that in the state. Null: the job has none.
    private readonly Dictionary<string, string?> _moved = new(StringComparer.Ordinal);

    // Counted on first use, because most passes place no unit.
    private Spread? _spread;

    public Board(ClusterState state)
    {
        (Machines, _jobs) = (state.Machines, state.Jobs);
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

            if (!job.IsGlobal && Ties.ServiceOf(job, _jobs) is { TargetState: not TargetState.Inactive } service)
            {
                Tie(job, service);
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
    public UnitIndex JobsOn(string machineId) => _placed.GetValueOrDefault(machineId, _noJobs);

    public IEnumerable<Job> AllJobs => _placed.Values.SelectMany(placed => placed.Jobs);

    /// <summary>The units of the machine: its scheduled jobs, and all global units that fit beside them.</summary>
    public ImmutableArray<Job> UnitsOn(string machineId) => _units.TryGetValue(machineId, out var units) ? units.All : [];

    /// <summary>The same units of a registered machine, for questions about one job.</summary>
    public MachineUnits On(string machineId) => _units[machineId];

    public IEnumerable<string> MachinesOf(Job job) => job.IsGlobal ? Machines.Keys.Where(id => On(id).Has(job.Name))
        : job.TargetMachine is { } machineId ? [machineId] : [];

    /// <summary>Returns the service of a timer, socket or path, or the triggers of a service (<see cref="Ties"/>).</summary>
    public IReadOnlyList<Job> PartnersOf(Job job) => _partners.TryGetValue(job.Name, out var partners) ? partners : Array.Empty<Job>();

    public string? MachineOf(Job job) => _moved.GetValueOrDefault(job.Name, job.TargetMachine);

    /// <summary>True if the unit has a machine, or needs none.</summary>
    public bool IsPlaced(string name) => _jobs.TryGetValue(name, out var job) && (job.IsGlobal || MachineOf(job) is not null);

    /// <summary>Returns the job, and all jobs of the machine that <c>MachineOf=</c> or a trigger ties to it in either direction.</summary>
    public ImmutableArray<Job> GroupOf(Job job, string machineId) => GroupOf(job, one => PeersOf(one, JobsOn(machineId)));

    /// <summary>
    /// Returns the jobs of the machine in groups that must move together, because of <c>MachineOf=</c>, <c>Requires=</c> or a trigger.
    /// </summary>
    public IEnumerable<ImmutableArray<Job>> GroupsOn(string machineId)
    {
        var grouped = new HashSet<string>(StringComparer.Ordinal);
        var jobs = JobsOn(machineId);
        foreach (var job in jobs.Jobs.ToArray().Where(job => !grouped.Contains(job.Name)))
        {
            var group = GroupOf(
                job, one => [.. PeersOf(one, jobs), .. jobs.InOrder(one.Requirements.Needs), .. jobs.DependentsOf(one.Name)]);
            grouped.UnionWith(group.Select(member => member.Name));
            yield return group;
        }
    }

    /// <summary>Returns the job's instance on the machine, and the instances that the unit manager stops together with it.</summary>
    public ImmutableArray<Instance> StopsWith(Job job, string machineId)
    {
        var dependents = _units.GetValueOrDefault(machineId)?.DependentsOf(job.Name) ?? [];
        return [.. dependents.Prepend(job).Select(unit => Instance.Of(unit, machineId))];
    }

    /// <summary>Returns the number of the service's instances that are scheduled to the machine.</summary>
    public int CountOf(string service, string machineId) => Spread.CountOf(service, machineId);

    /// <summary>Returns the lowest number of the service's instances on any machine.</summary>
    public int FewestOf(string service) => Spread.FewestOf(service);

    public MachineUse UseOf(MachineState machine) => new(On(machine.Id).Resources, machine.Memory, machine.Cpus);

    /// <summary>Returns the share of the machine's memory or processors that its units may use with these needs, whichever share is larger.</summary>
    public double PressureOn(MachineState machine, Resources needs)
    {
        var sum = On(machine.Id).Resources.Plus(needs);

        // A machine that reports no size counts as full.
        return machine is { Memory: > 0, Cpus: > 0 } ? Math.Max(sum.Memory / machine.Memory, sum.Cpus / machine.Cpus) : 1;
    }

    /// <summary>
    /// Returns the best machine that fits. It has the fewest instances of the service, so that the loss of a machine costs few of them.
    /// Among such machines it has the least pressure if there are needs, and then the fewest units.
    /// </summary>
    public MachineState? Choose(string service, Resources needs, Func<MachineState, bool> fits)
    {
        int fewest = FewestOf(service);
        MachineState? best = null;
        (int Instances, double Pressure) bestRank = (int.MaxValue, 0);
        foreach (var (_, id) in _byLoad)
        {
            var rank = (CountOf(service, id), needs == default ? 0 : PressureOn(Machines[id], needs));
            if (rank.CompareTo(bestRank) < 0 && fits(Machines[id]))
            {
                (best, bestRank) = (Machines[id], rank);
            }

            if (bestRank == (fewest, 0))
            {
                break;
            }
        }

        return best;
    }

    public void Place(Job job, string machineId)
    {
        PlacedOn(machineId).Add(job);
        _moved[job.Name] = machineId;
        _spread?.Add(job.Service, machineId, 1);
        Recount(machineId);
    }

    public void Take(Job job, string machineId)
    {
        int taken = PlacedOn(machineId).Remove(job.Name) ? 1 : 0;
        _moved[job.Name] = null;
        _spread?.Add(job.Service, machineId, -taken);
        Recount(machineId);
    }

    /// <summary>Adds or replaces a global unit, or removes it with null.</summary>
    public void SetGlobal(string name, Job? job)
    {
        _globals.RemoveAll(other => other.Name == name);
        if (job is not null)
        {
            _globals.Insert(_globals.Count(other => string.CompareOrdinal(other.Name, name) < 0), job);
        }

        foreach (string id in Machines.Keys)
        {
            Recount(id);
        }
    }

    private Spread Spread => _spread ??= new(Machines, _placed);

    private IEnumerable<Job> PeersOf(Job job, UnitIndex jobs) =>
        jobs.InOrder(job.Requirements.Peers.Concat(PartnersOf(job).Select(partner => partner.Name))).Concat(jobs.FollowersOf(job.Name));

    /// <summary>A global service does not follow its trigger.</summary>
    private void Tie(Job trigger, Job service)
    {
        _partners[trigger.Name] = [service, .. PartnersOf(trigger)];
        if (!service.IsGlobal)
        {
            _partners[service.Name] = [.. PartnersOf(service), trigger];
        }
    }

    private static ImmutableArray<Job> GroupOf(Job job, Func<Job, IEnumerable<Job>> findTied)
    {
        List<Job> group = [job];
        HashSet<string> known = [job.Name];
        for (int next = 0; next < group.Count; next++)
        {
            group.AddRange(findTied(group[next]).Where(other => known.Add(other.Name)));
        }

        return [.. group.OrderBy(one => one.Requirements.Peers.Count).ThenBy(one => one.Name, StringComparer.Ordinal)];
    }

    private UnitIndex PlacedOn(string machineId)
    {
        if (!_placed.TryGetValue(machineId, out var jobs))
        {
            _placed[machineId] = jobs = new();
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
            _byLoad.Remove((before.Count, machineId));
        }

        var after = new MachineUnits(machine, JobsOn(machineId), _globals);
        _units[machineId] = after;
        _byLoad.Add((after.Count, machineId));
    }
}
