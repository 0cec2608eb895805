using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Units;

namespace Coreutil.Fleet.Scheduling;

/// <summary>A working copy of the cluster during scheduling: the units and the load of each machine.</summary>
public sealed partial class Board
{
    private readonly UnitIndex _noJobs = new();
    private readonly List<Job> _globals = [];
    private readonly Dictionary<string, UnitIndex> _placed = new(StringComparer.Ordinal);
    private readonly Dictionary<string, MachineUnits> _units = new(StringComparer.Ordinal);
    private readonly SortedSet<MachineUnits> _byLoad = new(Comparer<MachineUnits>.Create(CompareLoads));

    // The timers, sockets and paths by the unit that they start.
    private readonly Mentions _triggers = new();

    // All jobs by the units in their MachineOf=.
    private readonly Mentions _followers = new();

    // The jobs whose machine differs from that in the state. Null: the job has none.
    private readonly Dictionary<string, string?> _moved = new(StringComparer.Ordinal);

    private ImmutableSortedDictionary<string, Job> _jobs;
    private DataCatalog _data;

    // By service. Counted on first use, because most boards place no unit.
    private Dictionary<string, Spread>? _spreads;

    public Board(ClusterState state)
    {
        (Machines, _jobs, _data) = (state.Machines, state.Jobs, state.Data);
        foreach (var job in state.Jobs.Values)
        {
            if (job.IsGlobal && job.TargetState != TargetState.Inactive)
            {
                _globals.Add(job);
            }

            if (PlaceOf(job) is { } machineId)
            {
                Add(job, machineId);
            }

            FollowNames(job.Name, before: null, job);
        }

        foreach (string id in Machines.Keys)
        {
            Recount(id);
        }
    }

    public ImmutableSortedDictionary<string, MachineState> Machines { get; private set; }

    /// <summary>The machines whose units have been counted anew since the owner of the board has cleared this set.</summary>
    public HashSet<string> Changed { get; } = new(StringComparer.Ordinal);

    public DataUsers DataUsers { get; } = new();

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

    public string? MachineOf(Job job) => _moved.GetValueOrDefault(job.Name, job.TargetMachine);

    /// <summary>True if the unit has a machine, or needs none.</summary>
    public bool IsPlaced(string name) => _jobs.TryGetValue(name, out var job) && (job.IsGlobal || MachineOf(job) is not null);

    /// <summary>Returns the number of the service's instances that are scheduled to the machine.</summary>
    public int CountOf(string service, string machineId) => SpreadOf(service)?.CountOn(machineId) ?? 0;

    /// <summary>Returns the lowest number of the service's instances on any machine.</summary>
    public int FewestOf(string service) => SpreadOf(service)?.FewestAmong(Machines.Count) ?? 0;

    public MachineUse UseOf(MachineState machine) => new(On(machine.Id).Resources, machine.Memory, machine.Cpus);

    /// <summary>Returns the share of the machine's memory or processors that its units may use with these needs, whichever share is larger.</summary>
    public double PressureOn(MachineState machine, Resources needs) => On(machine.Id).PressureWith(needs);

    /// <summary>
    /// Returns the best machine that fits. It has the fewest instances of the service, so that the loss of a machine costs few of them.
    /// Among such machines it has the least pressure if there are needs, and then the fewest units. A stalled machine comes last.
    /// </summary>
    public MachineState? Choose(string service, Resources needs, Func<MachineState, bool> fits)
    {
        int fewest = FewestOf(service);
        var spread = SpreadOf(service);
        MachineState? best = null;
        (bool IsStalled, int Instances, double Pressure) bestRank = (true, int.MaxValue, 0);
        foreach (var units in _byLoad)
        {
            var rank = (units.Machine.IsStalled, spread?.CountOn(units.Machine.Id) ?? 0, needs == default ? 0 : units.PressureWith(needs));
            if (rank.CompareTo(bestRank) < 0 && fits(units.Machine))
            {
                (best, bestRank) = (units.Machine, rank);
            }

            if (bestRank == (false, fewest, 0))
            {
                break;
            }
        }

        return best;
    }

    public void Place(Job job, string machineId)
    {
        Add(job, machineId);
        _moved[job.Name] = machineId;
        CountInstances([job], machineId, 1);
        Recount(machineId);
    }

    public void Take(Job job, string machineId)
    {
        if (JobsOn(machineId).InOrder([job.Name]).FirstOrDefault() is { } placed)
        {
            PlacedOn(machineId).Remove(job.Name);
            DataUsers.Remove(placed, machineId);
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

    private static string? PlaceOf(Job job) => job.IsGlobal || job.TargetState == TargetState.Inactive ? null : job.TargetMachine;

    private static int CompareLoads(MachineUnits one, MachineUnits other) =>
        one.Count != other.Count ? one.Count.CompareTo(other.Count) : string.CompareOrdinal(one.Machine.Id, other.Machine.Id);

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

    private void Add(Job job, string machineId)
    {
        PlacedOn(machineId).Add(job);
        DataUsers.Add(job, machineId);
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
