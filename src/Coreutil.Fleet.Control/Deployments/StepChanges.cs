using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Finds the writes that carry steps out, or undo them in a restore. A unit that a user has destroyed or replaced is left alone.
/// </summary>
internal sealed class StepChanges(Deployment deployment, ClusterState state)
{
    private readonly HashSet<string> _kept = deployment.IsRestoring ? Leftovers.FindKept(deployment.Plan, state.Jobs) : [];

    /// <summary>True if a user has given the unit another file since the plan was made.</summary>
    public static bool IsForeign(DeployStep step, Job job) => step.FileOf(job) != step.From && step.FileOf(job) != step.To;

    /// <summary>True if the unit does not run, so that its step needs no order and no observation.</summary>
    public bool IsIdle(DeployStep step) => step.From is null
        ? step.Target == TargetState.Inactive
        : state.Jobs.GetValueOrDefault(step.Unit) is null or { TargetState: TargetState.Inactive };

    /// <summary>Returns the hash that the step gives its unit. Null: the step destroys the unit.</summary>
    public string? WantedFile(DeployStep step) => deployment.IsRestoring ? step.From : step.To;

    /// <summary>True if a restore leaves the step as it is, because its command has begun or its unit has data.</summary>
    public bool IsKept(DeployStep step)
    {
        if (!deployment.IsRestoring || !state.Jobs.TryGetValue(step.Unit, out var job))
        {
            return false;
        }

        if (!step.RunsOnce)
        {
            return _kept.Contains(step.Unit);
        }

        // Without Once=true there is no record, so only a command that no machine has loaded is known not to have begun.
        bool isUnloaded = !job.Application.IsJob && step.From is null && !state.HoldersOf(job.Name).Any();
        return !isUnloaded && job.Runs.Withdrawn is null;
    }

    /// <summary>Returns a job of the steps that has not begun and can still do so, or null.</summary>
    public Job? FindUnbegun(IEnumerable<DeployStep> steps) => steps
        .Where(step => step is { RunsOnce: true, IsCheck: false, Target: TargetState.Launched })
        .Select(step => state.Jobs.GetValueOrDefault(step.Unit) is { } job && job.Unit.Hash == step.To && CanGoBack(step) ? job : null)
        .FirstOrDefault(job => job is { Application.IsJob: true, OnlyRun: null, Runs.Withdrawn: null });

    public bool Changes(DeployStep step) => !Of([step]).IsEmpty;

    public ImmutableArray<VersionChange> Of(IEnumerable<DeployStep> steps)
    {
        var changes = ImmutableArray.CreateBuilder<VersionChange>();
        foreach (var own in steps.GroupBy(step => step.Unit, StringComparer.Ordinal))
        {
            var job = state.Jobs.GetValueOrDefault(own.Key);
            var next = own.Where(step => Applies(step, job)).Aggregate(job?.Version, Apply);
            var target = FindSwitch(own.First(), job, next);
            if (next != job?.Version || target is not null)
            {
                var first = own.First();
                bool isStopped = job is null && first.Renames is { Target: TargetState.Loaded } old
                    && state.Jobs.GetValueOrDefault(old.Unit)?.StopId is not null;
                changes.Add(new(own.Key, job?.Version, next, first.Target) { Switch = target, Runs = first.Runs, IsStopped = isStopped });
            }
        }

        return changes.ToImmutable();
    }

    /// <summary>A step whose file is missing has no effect here, because the deployment fails before it changes anything.</summary>
    public StepEffect Foresee(DeployStep step, StepForecast forecast)
    {
        if (!Changes(step))
        {
            return new();
        }

        if (WantedFile(step) is not { } hash)
        {
            return forecast.Apply(step, next: null);
        }

        if (state.FindFile(hash) is not { } file)
        {
            return new();
        }

        var job = state.Jobs.GetValueOrDefault(step.Unit) ?? Job.Deployed(step.Unit, file, step.Target);
        return forecast.Apply(step, step.WasSticky ? job.With(file).AsSticky() : job.With(file));
    }

    /// <summary>Returns the desired state that the step still has to give its unit, or null.</summary>
    private TargetState? FindSwitch(DeployStep step, Job? job, JobVersion? next)
    {
        if (step.FromTarget is not { } old || job is null or { IsStopped: true } or { IsSetByUser: true } || !Applies(step, job))
        {
            return null;
        }

        // A global unit has one desired state, so it is launched only when all its machines have the wanted file.
        var (present, wanted) = deployment.IsRestoring ? (step.Target, old) : (old, step.Target);
        bool isEarly = wanted == TargetState.Launched && next != JobVersion.Of(WantedFile(step)!);
        return job.TargetState == present && !isEarly ? wanted : null;
    }

    /// <summary>An old file without <c>Once=true</c> would run again.</summary>
    private bool CanGoBack(DeployStep step) =>
        step.From is null || (state.FindFile(step.From) is { } old && state.Jobs[step.Unit].With(old).Application.IsJob);

    private bool Applies(DeployStep step, Job? job)
    {
        if (step.IsCheck || IsKept(step))
        {
            return false;
        }

        if (job is not null)
        {
            return !IsForeign(step, job);
        }

        bool wasCreated = !deployment.Batch.IsEmpty && deployment.Progress.Created == deployment.Progress.Applied;
        return step.From is null && !wasCreated;
    }

    private JobVersion? Apply(JobVersion? present, DeployStep step)
    {
        if (WantedFile(step) is not { } hash)
        {
            return null;
        }

        if (step.Machine is { } machineId)
        {
            return present!.With(machineId, hash);
        }

        if (!deployment.IsRestoring || state.Jobs[step.Unit] is not { IsGlobal: true, TargetState: not TargetState.Inactive })
        {
            return JobVersion.Of(hash);
        }

        // Each machine of a global unit keeps its file until its own step is undone, because they would otherwise all stop together.
        var machines = state.HoldersOf(step.Unit).Union(present!.Exceptions.Keys);
        return present.Hash == hash ? present : machines.Aggregate(JobVersion.Of(hash), (next, id) => next.With(id, present.On(id)));
    }
}
