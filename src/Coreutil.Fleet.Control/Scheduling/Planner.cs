using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Watching;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// Makes the passes of one leader. It keeps its board between them and looks only at what has changed, but decides exactly like a pass
/// over the whole cluster.
/// <para>
/// That works because the rules are local. Whether a job may stay, and what the assignment of a machine says, depends on that machine, on
/// its jobs and on its states. A machine that was in order therefore stays so until one of these changes. There are six exceptions:
/// </para>
/// <list type="bullet">
/// <item>A timer, socket or path also depends on its service, which may be on another machine or on none.</item>
/// <item>A unit also depends on the records of the data that it names.</item>
/// <item>Whether a unit is fenced also depends on the other machines, and on the other instances of its template.</item>
/// <item>The addresses of a unit's siblings depend on other machines, so each pass looks at the machine of such a unit.</item>
/// <item>An absent machine depends on the time and on jobs that have left it, so each pass looks at it.</item>
/// <item>Changes of global units and operations, and a settling registry, concern any machine. Then the planner begins anew.</item>
/// </list>
/// </summary>
internal sealed class Planner(RegistrySnapshot first, IPassWitness? witness = null)
{
    // The jobs that may differ between the board and the snapshot.
    private readonly HashSet<string> _changedUnits = new(StringComparer.Ordinal);

    // The machines that a job may have to leave, and those whose assignment may be wrong.
    private readonly HashSet<string> _unchecked = new(StringComparer.Ordinal);
    private readonly HashSet<string> _untold = new(StringComparer.Ordinal);
    private HashSet<string> _misfits = [];

    // The units with Siblings=.
    private readonly HashSet<string> _withSiblings =
        [.. first.Jobs.Values.Where(job => job.Application.HasSiblings).Select(job => job.Name)];

    // The board, and the cluster that it has followed last. Null: the next pass needs a new board.
    private (Board Board, ClusterState State)? _kept;

    public RegistryIndex Registry { get; } = new(first);

    /// <summary>The units whose records of data may be out of date. The engine removes those that it has recorded.</summary>
    public HashSet<string> Unrecorded { get; } =
        [.. first.Jobs.Keys, .. first.Data.Records.SelectMany(record => record.Uses).Select(use => use.Unit)];

    /// <summary>Moves on to a later snapshot. The next pass must get a cluster of this one.</summary>
    public void Follow(RegistrySnapshot snapshot, RegistryChanges changes)
    {
        var before = Registry.Snapshot;
        Touch(Registry.Follow(snapshot, changes));
        _changedUnits.UnionWith(changes.Units);
        Unrecorded.UnionWith(changes.Units);
        _withSiblings.ExceptWith(changes.Units);
        _withSiblings.UnionWith(changes.Units.Where(name => snapshot.Jobs.GetValueOrDefault(name)?.Application.HasSiblings == true));
        foreach (var user in changes.Data.SelectMany(place => _kept?.Board.DataUsers.Of(place) ?? []))
        {
            Unrecorded.Add(user.Job.Name);
            Touch([user.MachineId]);
        }

        _untold.UnionWith(FenceRule.FindConcerned(before, snapshot, changes.Units));
        if (before.Machines != snapshot.Machines)
        {
            _untold.UnionWith(AssignmentPlan.StandbysOf(before).Concat(AssignmentPlan.StandbysOf(snapshot)));
        }

        if ((before.Layout, before.Epoch) != (snapshot.Layout, snapshot.Epoch))
        {
            _kept = null;
        }
    }

    /// <inheritdoc cref="Schedule.Decide(ClusterState, Board, IReadOnlyList{Job}, Misfits)"/>
    /// <param name="most">The pass ends after so many removals and placements. It then does not say which jobs wait.</param>
    public ImmutableArray<Decision> Decide(ClusterState state, int most)
    {
        var board = BoardOf(state);
        Touch(Registry.Absent);
        Job[] jobs = [.. FindJobsToCheck(board).Concat(Registry.Homeless).Order(StringComparer.Ordinal).Select(name => state.Jobs[name])];
        var misfits = new Misfits(_misfits, _unchecked);
        var decisions = ImmutableArray.CreateBuilder<Decision>();
        foreach (var decision in Schedule.Decide(state, board, jobs, misfits))
        {
            decisions.Add(decision);
            if (decisions.Count == most && decision is not Decision.Wait)
            {
                // The rest of these machines has not been checked.
                board.Changed.UnionWith(_unchecked);
                break;
            }
        }

        _misfits = misfits.Found;
        _unchecked.Clear();
        witness?.OnDecided(state, most, decisions.ToImmutable());
        return decisions.ToImmutable();
    }

    /// <summary>Returns the changes of the assignments after a pass.</summary>
    /// <param name="state">The cluster of the pass.</param>
    /// <param name="accepted">Its decisions that the store has accepted.</param>
    public AssignmentPlan Assign(ClusterState state, IReadOnlyCollection<Decision> accepted)
    {
        string[] decided = [.. accepted.Select(decision => decision.UnitName)];
        var after = state.With(accepted);
        _changedUnits.UnionWith(decided);
        _untold.UnionWith(_withSiblings.Select(name => after.Jobs[name].TargetMachine).OfType<string>());
        var plan = AssignmentPlan.Of(Registry, after, BoardOf(after), _untold);

        // These decisions put the board ahead of the snapshot, and the writes of the plan may fail.
        _changedUnits.UnionWith(decided);
        _untold.Clear();
        _untold.UnionWith(plan.Written.Select(pair => pair.Key).Concat(plan.Removed));
        witness?.OnAssigned(Registry.Snapshot, after, plan);
        return plan;
    }

    private static bool HasSameOperations(ClusterState one, ClusterState other) =>
        ReferenceEquals(one.Move, other.Move) && one.Drains == other.Drains && one.Restarts.SequenceEqual(other.Restarts)
        && one.Preparations == other.Preparations && StickyUnitsOf(one).SequenceEqual(StickyUnitsOf(other))
        && TrialsOf(one).SequenceEqual(TrialsOf(other)) && one.ClosedApps.SequenceEqual(other.ClosedApps)
        && one.DataRuns.Where(run => run.StopsUnits).SequenceEqual(other.DataRuns.Where(run => run.StopsUnits));

    private static IEnumerable<int> TrialsOf(ClusterState state) => RouteTrials.FindTrying(state).Select(deployment => deployment.Number);

    private static IEnumerable<string> StickyUnitsOf(ClusterState state) =>
        state.DeploySteps.Where(step => step.WasSticky || step.Renames is not null).Select(step => step.Unit);

    /// <summary>True if the job has changed, and is global or has a global trigger.</summary>
    private static bool ConcernsAllMachines(string name, ClusterState before, ClusterState after, Board board)
    {
        var (earlier, job) = (before.Jobs.GetValueOrDefault(name), after.Jobs.GetValueOrDefault(name));
        bool isGlobal = earlier is { IsGlobal: true } || job is { IsGlobal: true };
        return !ReferenceEquals(earlier, job) && (isGlobal || board.TriggersOf(name).Any(trigger => trigger.IsGlobal));
    }

    private static IEnumerable<string> MachinesOfTriggers(IEnumerable<string> services, Board board) =>
        services.SelectMany(board.TriggersOf).Select(trigger => trigger.TargetMachine).OfType<string>();

    /// <summary>Brings the board up to date, and notes the machines that this changes.</summary>
    private Board BoardOf(ClusterState state)
    {
        if (_kept is var (board, before) && !state.IsSettling && HasSameOperations(before, state)
            && !_changedUnits.Any(name => ConcernsAllMachines(name, before, state, board)))
        {
            board.Follow(state, _changedUnits, _unchecked);
            Touch(MachinesOfTriggers(_changedUnits, board));
            _misfits.ExceptWith(_changedUnits);
        }
        else
        {
            board = new(state);
            Unrecorded.UnionWith(state.Jobs.Keys);
            Touch(Registry.Absent);
            _misfits.Clear();
        }

        Touch(board.Changed);
        board.Changed.Clear();
        _changedUnits.Clear();
        _kept = (board, state);
        return board;
    }

    /// <summary>
    /// Returns the jobs of the unchecked machines. A trigger may also have to leave if its service has no machine, or loses it now.
    /// </summary>
    private List<string> FindJobsToCheck(Board board)
    {
        List<string> jobs = [];
        _unchecked.UnionWith(MachinesOfTriggers(Registry.Homeless.Concat(board.Globals.Select(job => job.Name)), board));
        var open = new Queue<string>(_unchecked);
        while (open.TryDequeue(out string? machineId))
        {
            jobs.AddRange(Registry.JobsOn(machineId));
            foreach (string other in MachinesOfTriggers(Registry.JobsOn(machineId), board).Where(_unchecked.Add))
            {
                open.Enqueue(other);
            }
        }

        return jobs;
    }

    private void Touch(IEnumerable<string> machineIds)
    {
        foreach (string id in machineIds)
        {
            _unchecked.Add(id);
            _untold.Add(id);
        }
    }
}

/// <summary>Sees the results of each pass, so that a simulation can compare them with those of a pass over the whole cluster.</summary>
public interface IPassWitness
{
    /// <inheritdoc cref="Planner.Decide"/>
    void OnDecided(ClusterState state, int most, ImmutableArray<Decision> decisions);

    void OnAssigned(RegistrySnapshot snapshot, ClusterState after, AssignmentPlan plan);
}
