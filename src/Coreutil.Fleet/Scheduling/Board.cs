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
    private readonly SortedSet<MachineUnits> _byLoad = new(Comparer<MachineUnits>.Create(CompareLoads));

    // The timers, sockets and paths by the unit that they start.
    private readonly NameIndex _triggers = new();

    // The jobs whose machine differs from that in the state. Null: the job has none.
    private readonly Dictionary<string, string?> _moved = new(StringComparer.Ordinal);

    private ImmutableSortedDictionary<string, Job> _jobs;

    // By service. Counted on first use, because most boards place no unit.
    private Dictionary<string, Spread>? _spreads;

    public Board(ClusterState state)
    {
        (Machines, _jobs) = (state.Machines, state.Jobs);
        foreach (var job in state.Jobs.Values)
        {
            if (job.IsGlobal && job.TargetState != TargetState.Inactive)
            {
                _globals.Add(job);
            }

            if (PlaceOf(job) is { } machineId)
            {
                PlacedOn(machineId).Add(job);
            }

            if (job.Requirements.Triggered is { } service)
            {
                _triggers.Add(service, job.Name);
            }
        }

        foreach (string id in Machines.Keys)
        {
            Recount(id);
        }
    }

    public ImmutableSortedDictionary<string, MachineState> Machines { get; private set; }

    /// <summary>The machines whose units have been counted anew since the owner of the board has cleared this set.</summary>
    public HashSet<string> Changed { get; } = new(StringComparer.Ordinal);

    /// <summary>The machines, sorted by load and then by ID.</summary>
    public IEnumerable<MachineState> ByLoad => _byLoad.Select(units => units.Machine);

    /// <summary>The global units that are loaded or launched.</summary>
    public IReadOnlyList<Job> Globals => _globals;

    /// <summary>The jobs that are scheduled to the machine, without global units.</summary>
    public UnitIndex JobsOn(string machineId) => _placed.GetValueOrDefault(machineId, _noJobs);

    public IEnumerable<Job> AllJobs => _placed.Values.SelectMany(placed => placed.Jobs);

    /// <summary>The units of the machine: its scheduled jobs, and all global units that fit beside them.</summary>
    public ImmutableArray<Job> UnitsOn(string machineId) => _units.TryGetValue(machineId, out var units) ? units.All : [];

    /// <summary>The same units of a registered machine, for questions about one job.</summary>
    public MachineUnits On(string machineId) => _units[machineId];

    public IEnumerable<string> MachinesOf(Job job) => job.IsGlobal ? Machines.Keys.Where(id => On(id).Has(job.Name))
        : job.TargetMachine is { } machineId ? [machineId] : [];

    /// <summary>Returns the timers, sockets and paths that name this unit, whether they are tied to it or not.</summary>
    public IEnumerable<Job> TriggersOf(string name) => _triggers.Of(name).Select(trigger => _jobs[trigger]);

    /// <summary>Returns the service of a timer, socket or path, or the triggers of a service (<see cref="Ties"/>).</summary>
    public IReadOnlyList<Job> PartnersOf(Job job)
    {
        bool mayHaveAny = job.Requirements.Triggered is not null || _triggers.Of(job.Name).Count > 0;
        if (!mayHaveAny || !_jobs.TryGetValue(job.Name, out var stored))
        {
            return [];
        }

        // A global service does not follow its trigger.
        var triggers = stored.IsGlobal ? [] : TriggersOf(job.Name).Where(trigger => TiedServiceOf(trigger) is not null);
        return TiedServiceOf(stored) is { } service ? [service, .. triggers] : [.. triggers];
    }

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
    public int CountOf(string service, string machineId) => SpreadOf(service)?.CountOn(machineId) ?? 0;

    /// <summary>Returns the lowest number of the service's instances on any machine.</summary>
    public int FewestOf(string service) => SpreadOf(service)?.FewestAmong(Machines.Count) ?? 0;

    public MachineUse UseOf(MachineState machine) => new(On(machine.Id).Resources, machine.Memory, machine.Cpus);

    /// <summary>Returns the share of the machine's memory or processors that its units may use with these needs, whichever share is larger.</summary>
    public double PressureOn(MachineState machine, Resources needs) => On(machine.Id).PressureWith(needs);

    /// <summary>
    /// Returns the best machine that fits. It has the fewest instances of the service, so that the loss of a machine costs few of them.
    /// Among such machines it has the least pressure if there are needs, and then the fewest units.
    /// </summary>
    public MachineState? Choose(string service, Resources needs, Func<MachineState, bool> fits)
    {
        int fewest = FewestOf(service);
        var spread = SpreadOf(service);
        MachineState? best = null;
        (int Instances, double Pressure) bestRank = (int.MaxValue, 0);
        foreach (var units in _byLoad)
        {
            var rank = (spread?.CountOn(units.Machine.Id) ?? 0, needs == default ? 0 : units.PressureWith(needs));
            if (rank.CompareTo(bestRank) < 0 && fits(units.Machine))
            {
                (best, bestRank) = (units.Machine, rank);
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
        CountInstances([job], machineId, 1);
        Recount(machineId);
    }

    public void Take(Job job, string machineId)
    {
        if (PlacedOn(machineId).Remove(job.Name))
        {
            CountInstances([job], machineId, -1);
        }

        _moved[job.Name] = null;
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
        var arrivals = new NameIndex();
        foreach (string name in units.Union(_moved.Keys))
        {
            var (before, after) = (_jobs.GetValueOrDefault(name), state.Jobs.GetValueOrDefault(name));
            if (ReferenceEquals(before, after) && !_moved.ContainsKey(name))
            {
                continue;
            }

            FollowTrigger(name, before, after);
            changed.UnionWith(new[] { before?.TargetMachine, after?.TargetMachine }.OfType<string>());
            if (after?.TargetMachine is { } machineId)
            {
                arrivals.Add(machineId, name);
            }
        }

        // Only registered machines count for the spread, so the old units leave it before the new machines are known.
        foreach (string id in changed)
        {
            CountInstances(JobsOn(id).Jobs, id, -1);
        }

        (Machines, _jobs) = (state.Machines, state.Jobs);
        _moved.Clear();
        foreach (string id in changed)
        {
            Refill(id, [.. JobsOn(id).Jobs.Select(job => job.Name).Union(arrivals.Of(id)).Order(StringComparer.Ordinal)]);
        }
    }

    private static string? PlaceOf(Job job) => job.IsGlobal || job.TargetState == TargetState.Inactive ? null : job.TargetMachine;

    private static int CompareLoads(MachineUnits one, MachineUnits other) =>
        one.Count != other.Count ? one.Count.CompareTo(other.Count) : string.CompareOrdinal(one.Machine.Id, other.Machine.Id);

    private void FollowTrigger(string name, Job? before, Job? after)
    {
        if (before?.Requirements.Triggered is { } earlier)
        {
            _triggers.Remove(earlier, name);
        }

        if (after?.Requirements.Triggered is { } service)
        {
            _triggers.Add(service, name);
        }
    }

    /// <summary>Gives the machine those of the sorted units that are placed on it.</summary>
    private void Refill(string machineId, string[] names)
    {
        _placed.Remove(machineId);
        foreach (var job in names.Select(_jobs.GetValueOrDefault).OfType<Job>().Where(job => PlaceOf(job) == machineId))
        {
            PlacedOn(machineId).Add(job);
        }

        CountInstances(JobsOn(machineId).Jobs, machineId, 1);
        Recount(machineId);
    }

    private Spread? SpreadOf(string service)
    {
        if (_spreads is null)
        {
            _spreads = new(StringComparer.Ordinal);
            foreach (var (machineId, placed) in _placed)
            {
                CountInstances(placed.Jobs, machineId, 1);
            }
        }

        return _spreads.GetValueOrDefault(service);
    }

    private void CountInstances(IEnumerable<Job> jobs, string machineId, int change)
    {
        if (_spreads is null || !Machines.ContainsKey(machineId))
        {
            return;
        }

        foreach (string service in jobs.Select(job => job.Service))
        {
            var spread = _spreads[service] = _spreads.GetValueOrDefault(service) ?? new();
            spread.Add(machineId, change);
            if (spread.IsEmpty)
            {
                _spreads.Remove(service);
            }
        }
    }

    private IEnumerable<Job> PeersOf(Job job, UnitIndex jobs) =>
        jobs.InOrder(job.Requirements.Peers.Concat(PartnersOf(job).Select(partner => partner.Name))).Concat(jobs.FollowersOf(job.Name));

    private Job? TiedServiceOf(Job trigger)
    {
        var service = trigger.IsGlobal || trigger.TargetState == TargetState.Inactive ? null : Ties.ServiceOf(trigger, _jobs);
        return service?.TargetState == TargetState.Inactive ? null : service;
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
        Changed.Add(machineId);
        if (_units.Remove(machineId, out var before))
        {
            _byLoad.Remove(before);
        }

        if (Machines.TryGetValue(machineId, out var machine))
        {
            _byLoad.Add(_units[machineId] = new(machine, JobsOn(machineId), _globals));
        }
    }
}
