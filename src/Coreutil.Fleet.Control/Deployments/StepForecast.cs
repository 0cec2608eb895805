using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>What one step of a deployment does to the cluster.</summary>
internal sealed class StepEffect
{
    /// <summary>The step's own instance, the instances that it displaces, and those that stop with them.</summary>
    public List<Instance> Stops { get; } = [];

    /// <summary>The instances that <c>MachineOf=</c> ties to the step's unit. They may suffer even if they do not stop.</summary>
    public List<Instance> Tied { get; } = [];

    /// <summary>The instances that have a machine before the step, and none after it.</summary>
    public List<Instance> Homeless { get; } = [];

    /// <summary>Why the step's unit would not fit the machine that <c>Sticky=true</c> keeps it on, if it has fitted before.</summary>
    public string? Misfit { get; set; }

    /// <summary>The jobs as they were before each change of the forecast, with null for a job that did not exist.</summary>
    public Stack<(string Name, Job? Job)> Before { get; } = [];

    public string? Loss => Homeless is [var first, ..] ? $"{first} would have no machine" : Misfit;

    /// <summary>Returns the names of the affected units that are healthy now. <see cref="Surge"/> judges the stand-ins.</summary>
    public ImmutableArray<string> FindHealthy(ClusterState state) =>
    [
        .. Stops.Union(Tied).Where(instance => Readiness.IsPresumedHealthy(state, instance)).Select(instance => instance.Unit).Distinct()
            .Where(unit => state.Jobs.GetValueOrDefault(unit)?.Requirements.StandsFor is null),
    ];
}

/// <summary>
/// Carries out steps on a copy of the cluster, as the scheduler would. It looks only at the units that a step touches, so a plan with
/// thousands of steps does not cost thousands of passes.
/// </summary>
internal sealed class StepForecast(ClusterState state)
{
    private readonly ClusterState _state = state with { Move = null };
    private readonly ImmutableSortedDictionary<string, Job>.Builder _jobs = state.Jobs.ToBuilder();
    private readonly Board _board = new(state);

    /// <param name="next">The job with the file that the step gives it. Null: the step destroys it.</param>
    public StepEffect Apply(DeployStep step, Job? next)
    {
        var effect = new StepEffect();
        var present = _jobs.GetValueOrDefault(step.Unit);
        foreach (string machineId in FindStopped(step, present, next))
        {
            effect.Stops.AddRange(_board.StopsWith(present!, machineId));
            effect.Tied.AddRange(_board.GroupOf(present!, machineId).Select(job => Instance.Of(job, machineId)));
        }

        if (step.Machine is not null)
        {
            return effect;
        }

        if (next is null)
        {
            Change(step.Unit, null, effect);
        }
        else if (step.Renames is { } old && present is null)
        {
            TakeOver(old, next, effect);
        }
        else if (next.IsGlobal)
        {
            ChangeGlobal(next, effect);
        }
        else
        {
            bool hasFitted = present is not null && FindObstacleAtHome(present) is null;
            var changed = next with { TargetMachine = present?.TargetMachine };
            ChangeScheduled(changed, effect);
            if (hasFitted && changed.Requirements.IsSticky && FindObstacleAtHome(changed) is { } obstacle)
            {
                effect.Misfit = Forecast.DescribeStickyMisfit(changed, _board.Machines[changed.TargetMachine!], obstacle);
            }
        }

        return effect;
    }

    /// <summary>
    /// Ends the deployment. Until then it keeps each unit whose old file was sticky on its machine, so those that do not fit there
    /// leave only now, and all at once.
    /// </summary>
    public StepEffect End(IEnumerable<DeployStep> steps)
    {
        var effect = new StepEffect();
        Job[] released =
        [
            .. steps.Where(step => step.WasSticky).Select(step => _jobs.GetValueOrDefault(step.Unit)).OfType<Job>()
                .Where(job => job.TargetMachine is { } id && _board.Machines.ContainsKey(id)).Select(job => job.With(job.Unit)),
        ];
        Array.ForEach(released, job => Change(job.Name, job, effect));
        foreach (var job in released.Select(job => _jobs[job.Name]).Where(job => job.TargetMachine is not null))
        {
            ChangeScheduled(job, effect);
        }

        return effect;
    }

    /// <summary>Returns the job after the steps so far, or null if it does not exist then.</summary>
    public Job? Find(string name) => _jobs.GetValueOrDefault(name);

    public IEnumerable<string> MachinesOf(Job job) => _board.MachinesOf(job);

    /// <summary>Returns why no machine fits a new job after the steps so far, or null.</summary>
    public string? WhyNowhere(Job job) => Schedule.Choose(job, _state, _board) is null ? Schedule.WhyNowhere(job, _state, _board) : null;

    public void Undo(StepEffect effect)
    {
        foreach (var (name, job) in effect.Before)
        {
            Set(name, job);
        }
    }

    /// <summary>
    /// Returns the machines where the step stops its unit. The last step of a global unit changes only where the unit belongs.
    /// </summary>
    private IEnumerable<string> FindStopped(DeployStep step, Job? present, Job? next)
    {
        if (present is null or { TargetState: TargetState.Inactive })
        {
            return [];
        }

        if (step.Machine is { } only)
        {
            return _board.Machines.ContainsKey(only) && _board.On(only).Has(step.Unit) ? [only] : [];
        }

        return present.IsGlobal && next is not null ? [] : [.. _board.MachinesOf(present)];
    }

    private string? FindObstacleAtHome(Job job) =>
        job is { TargetState: not TargetState.Inactive, TargetMachine: { } id } && _board.Machines.ContainsKey(id)
            ? _board.On(id).FindObstacle(job)
            : null;

    /// <summary>The followers of the old unit stop with it. They lose nothing, because their own steps tie them to the new one.</summary>
    private void TakeOver(RenamedUnit old, Job next, StepEffect effect)
    {
        if (_jobs.GetValueOrDefault(old.Unit) is { TargetMachine: not null } former)
        {
            TakeDisplaced(former with { TargetState = TargetState.Inactive }, left: [], effect);
        }

        ChangeScheduled(next, effect);
        if (_jobs[next.Name].NeedsMachine && old.Machine is { } home)
        {
            string obstacle = FindObstacleAtHome(next with { TargetMachine = home }) ?? "it does not answer";
            effect.Misfit = $"{next.Name} would not fit Machine({home}), which has the data of {old.Unit}: {obstacle}";
        }
    }

    private void ChangeGlobal(Job next, StepEffect effect)
    {
        var before = GlobalInstances();
        Change(next.Name, next, effect);
        effect.Homeless.AddRange(before.Except(GlobalInstances())
            .Where(lost => lost.Unit != next.Name || !MayLeave(next, lost.Machine!)));
    }

    /// <summary>A restore also takes a global unit off the machines that only its new file fits.</summary>
    private bool MayLeave(Job global, string machineId) => _state.DeploymentOf(global.Name) is { IsRestoring: true }
        ? Placement.FindMismatch(global, _state.Machines[machineId], []) is not null
        : Placement.ChoosesOthers(global, _state.Machines[machineId]);

    private Instance[] GlobalInstances() =>
        [.. _state.Machines.Keys.SelectMany(id => _board.UnitsOn(id).Where(job => job.IsGlobal).Select(job => Instance.Of(job, id)))];

    private void ChangeScheduled(Job next, StepEffect effect)
    {
        Change(next.Name, next, effect);
        if (next.TargetState == TargetState.Inactive)
        {
            return;
        }

        // Each unit leaves at most once, so that units which replace each other cannot keep this loop going.
        var left = new HashSet<string>(StringComparer.Ordinal);
        var waiting = new Queue<Job>(next.TargetMachine is null ? [next] : TakeDisplaced(next, left, effect));
        while (waiting.TryDequeue(out var job))
        {
            if (Schedule.Choose(job, _state, _board) is { } machine)
            {
                var placed = job with { TargetMachine = machine.Id };
                Change(job.Name, placed, effect);
                TakeDisplaced(placed, left, effect).ForEach(waiting.Enqueue);
                FindWaitingFollowers(placed).ForEach(waiting.Enqueue);
            }
            else if (left.Contains(job.Name))
            {
                effect.Homeless.Add(new(job.Name));
            }
        }

        // A unit may have waited for this one since an earlier command.
        List<Job> FindWaitingFollowers(Job leader) =>
        [
            .. _board.WithUnplacedFollowers(leader).Select(one => Find(one.Name)).OfType<Job>()
                .Where(one => one.NeedsMachine && one.Requirements.Peers.Contains(leader.Name))
                .Where(one => !left.Contains(one.Name) && !waiting.Any(other => other.Name == one.Name)),
        ];
    }

    /// <summary>
    /// Takes the jobs off the machine that cannot stay since this one has changed or arrived. It may be among them itself.
    /// </summary>
    private List<Job> TakeDisplaced(Job cause, HashSet<string> left, StepEffect effect)
    {
        string machineId = cause.TargetMachine!;
        var opponents = _board.JobsOn(machineId).Around(cause)
            .Where(other => Placement.IsConflict(cause, other) || Placement.IsReplacedBy(other, cause));
        var suspects = new Queue<Job>([cause, .. opponents]);
        var taken = new List<Job>();
        while (suspects.TryDequeue(out var job))
        {
            if (left.Contains(job.Name) || (!FollowsService(job) && Schedule.WhyLeave(job, machineId, _state, _board) is null))
            {
                continue;
            }

            left.Add(job.Name);
            effect.Stops.AddRange(_board.StopsWith(job, machineId));
            taken.Add(job with { TargetMachine = null });
            Change(job.Name, taken[^1], effect);
            var staying = _board.JobsOn(machineId);
            var partners = staying.InOrder(_board.PartnersOf(job).Select(partner => partner.Name));
            foreach (var follower in staying.FollowersOf(job.Name).Concat(partners))
            {
                suspects.Enqueue(follower);
            }
        }

        return taken;

        // Ties.WhyLeave decides the same, but this board shows it the service's file from before the deployment.
        bool FollowsService(Job trigger) => !trigger.Requirements.IsSticky
            && taken.Exists(service => service.Name == trigger.Requirements.Triggered && service.NeedsMachine);
    }

    private void Change(string name, Job? job, StepEffect effect)
    {
        effect.Before.Push((name, _jobs.GetValueOrDefault(name)));
        Set(name, job);
    }

    private void Set(string name, Job? job)
    {
        var old = _jobs.GetValueOrDefault(name);
        if (old?.TargetMachine is { } from)
        {
            _board.Take(old, from);
        }

        var wanted = job is { TargetState: not TargetState.Inactive } ? job : null;
        if ((job ?? old)?.IsGlobal == true)
        {
            _board.SetGlobal(name, wanted);
        }
        else if (wanted?.TargetMachine is { } to)
        {
            _board.Place(wanted, to);
        }

        _jobs.Remove(name);
        if (job is not null)
        {
            _jobs[name] = job;
        }
    }
}
