using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments;

/// <summary>The last part of a <see cref="Rollout"/>: it destroys pruned units and surplus instances.</summary>
internal static class Removals
{
    public static RolloutAction Next(Deployment deployment, ClusterState state)
    {
        var planned = deployment.Plan.Removals;
        Job[] due = [.. planned.Select(removal => FindUnchanged(removal, state)).OfType<Job>()];
        var instances = due.SelectMany(job => state.HoldersOf(job.Name).Select(id => Instance.Of(job, id)));
        if (new StopRule(state).WhyBusy(instances) is { } busy)
        {
            return new RolloutAction.Wait(new(ReasonCode.Incomplete, $"{busy}, so it is not removed"));
        }

        // A template goes last, because its instances may belong to the application only through it.
        if (due.GroupBy(job => UnitName.IsTemplate(job.Name)).MinBy(jobs => jobs.Key) is { } next)
        {
            return new RolloutAction.Change([.. next.Select(job => new VersionChange(job.Name, job.Version, Next: null, job.TargetState))]);
        }

        if (Array.Find(planned, removal => state.Jobs.ContainsKey(removal.Unit)) is { } changed)
        {
            string text = $"{changed.Unit} was changed meanwhile, so it is not removed: deploy again";
            return new RolloutAction.Advance(deployment.Progress.Fail(new(ReasonCode.Incomplete, text, changed.Unit)));
        }

        if (Array.Find(planned, removal => state.HoldersOf(removal.Unit).Any(state.HasAgent)) is { } stopping)
        {
            return new RolloutAction.Wait(new(ReasonCode.Incomplete, $"{stopping.Unit} is still stopping", stopping.Unit));
        }

        return new RolloutAction.Advance(deployment.Progress with { Phase = OperationPhase.Done });
    }

    private static Job? FindUnchanged(DeployRemoval removal, ClusterState state) =>
        state.Jobs.TryGetValue(removal.Unit, out var job) && job.Unit.Hash == removal.From ? job : null;
}
