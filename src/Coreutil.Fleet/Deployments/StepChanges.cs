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
    /// <summary>True if a user has given the unit another file since the plan was made.</summary>
    public static bool IsForeign(DeployStep step, Job job) => step.FileOf(job) != step.From && step.FileOf(job) != step.To;

    /// <summary>True if the unit does not run, so that its step needs no order and no observation.</summary>
    public bool IsIdle(DeployStep step) => step.From is null
        ? step.Target == TargetState.Inactive
        : state.Jobs.GetValueOrDefault(step.Unit) is null or { TargetState: TargetState.Inactive };

    /// <summary>Returns the hash that the step gives its unit. Null: the step destroys the unit.</summary>
    public string? WantedFile(DeployStep step) => deployment.IsRestoring ? step.From : step.To;

    public bool Changes(DeployStep step) => !Of([step]).IsEmpty;

    public ImmutableArray<VersionChange> Of(IEnumerable<DeployStep> steps)
    {
        var changes = ImmutableArray.CreateBuilder<VersionChange>();
        foreach (var own in steps.GroupBy(step => step.Unit, StringComparer.Ordinal))
        {
            var job = state.Jobs.GetValueOrDefault(own.Key);
            var next = own.Where(step => Applies(step, job)).Aggregate(job?.Version, Apply);
            if (next != job?.Version)
            {
                changes.Add(new(own.Key, job?.Version, next, own.First().Target));
            }
        }

        return changes.ToImmutable();
    }

    private bool Applies(DeployStep step, Job? job)
    {
        if (deployment.IsRestoring && step.RunsOnce)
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
