using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Watching;
using Coreutil.Units;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Answers the questions for which the engine would otherwise read all jobs and states of a snapshot.</summary>
public sealed class RegistryIndex
{
    private readonly Mentions _jobs = new();
    private readonly Mentions _states = new();
    private readonly SortedSet<string> _homeless = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _extras = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _troubled = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _absent = new(StringComparer.Ordinal);

    public RegistryIndex(RegistrySnapshot snapshot)
    {
        var all = new RegistryChanges();
        all.Units.UnionWith(snapshot.Jobs.Keys.Concat(snapshot.StatesByUnit.Keys));
        all.Machines.UnionWith(snapshot.Assignments.Keys);
        Follow(snapshot, all);
    }

    public RegistrySnapshot Snapshot { get; private set; } = RegistrySnapshot.Empty;

    /// <summary>The jobs that need a machine.</summary>
    public IReadOnlyCollection<string> Homeless => _homeless;

    /// <inheritdoc cref="Job.IsExtra"/>
    public IReadOnlyCollection<string> Extras => _extras;

    /// <summary>The units that have failed on a machine, or that its agent has restarted.</summary>
    public IReadOnlyCollection<string> Troubled => _troubled;

    /// <summary>The machines that are not registered, but have a job, a state or an assignment.</summary>
    public IReadOnlyCollection<string> Absent => _absent;

    /// <summary>Returns the jobs that name the machine as their target, whatever their desired state is.</summary>
    public IReadOnlyCollection<string> JobsOn(string machineId) => _jobs.Of(machineId);

    /// <summary>Returns the units whose state the machine has published.</summary>
    public IReadOnlyCollection<string> StatesOn(string machineId) => _states.Of(machineId);

    /// <summary>Moves on to a later snapshot, and returns the machines that the changes concern.</summary>
    public HashSet<string> Follow(RegistrySnapshot snapshot, RegistryChanges changes)
    {
        var machines = new HashSet<string>(changes.Machines, StringComparer.Ordinal);
        foreach (string name in changes.Units)
        {
            FollowJob(name, snapshot.Jobs.GetValueOrDefault(name), machines);
            FollowStates(name, snapshot, machines);
        }

        foreach (string id in machines)
        {
            bool isNamed = JobsOn(id).Count > 0 || StatesOn(id).Count > 0 || snapshot.Assignments.ContainsKey(id);
            Put(_absent, id, isNamed && !snapshot.Machines.ContainsKey(id));
        }

        Snapshot = snapshot;
        return machines;
    }

    private static void Put(SortedSet<string> names, string name, bool isMember)
    {
        if (isMember)
        {
            names.Add(name);
        }
        else
        {
            names.Remove(name);
        }
    }

    private void FollowJob(string name, Job? job, HashSet<string> machines)
    {
        if (Snapshot.Jobs.GetValueOrDefault(name)?.TargetMachine is { } left)
        {
            _jobs.Remove(name, [left]);
            machines.Add(left);
        }

        if (job?.TargetMachine is { } target)
        {
            _jobs.Add(name, [target]);
            machines.Add(target);
        }

        Put(_homeless, name, job is { NeedsMachine: true });
        Put(_extras, name, job is { IsExtra: true });
    }

    private void FollowStates(string name, RegistrySnapshot snapshot, HashSet<string> machines)
    {
        var (before, after) = (Snapshot.StatesByUnit.GetValueOrDefault(name), snapshot.StatesByUnit.GetValueOrDefault(name));
        foreach (var gone in Snapshot.StatesOf(name).Where(state => after?.ContainsKey(state.MachineId) != true))
        {
            _states.Remove(name, [gone.MachineId]);
            machines.Add(gone.MachineId);
        }

        // A global unit has a state on each machine, and most of them stay as they are.
        foreach (var changed in snapshot.StatesOf(name).Where(state => before?.GetValueOrDefault(state.MachineId) != state))
        {
            _states.Add(name, [changed.MachineId]);
            machines.Add(changed.MachineId);
        }

        Put(_troubled, name, snapshot.StatesOf(name).Any(state => state.Failures > 0 || state.State.Activity == Activity.Failed));
    }
}
