using Coreutil.Fleet.Deployments.Ordering;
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

        var destroyed = planned.Select(removal => removal.Unit).Where(unit => !state.Jobs.ContainsKey(unit));
        if (destroyed.FirstOrDefault(unit => state.HoldersOf(unit).Any(state.HasAgent)) is { } stopping)
        {
            return new RolloutAction.Wait(new(ReasonCode.Incomplete, $"{stopping} is still stopping", stopping));
        }

        if (due.Length > 0)
        {
            var next = ChooseNext(due, state);
            return new RolloutAction.Change([.. next.Select(job => new VersionChange(job.Name, job.Version, Next: null, job.TargetState))]);
        }

        if (Array.Find(planned, removal => state.Jobs.ContainsKey(removal.Unit)) is { } changed)
        {
            string text = $"{changed.Unit} was changed meanwhile, so it is not removed: deploy again";
            return new RolloutAction.Advance(deployment.Progress.Fail(new(ReasonCode.Incomplete, text, changed.Unit)));
        }

        return new RolloutAction.Advance(deployment.Progress with { Phase = OperationPhase.Done });
    }

    /// <summary>
    /// Returns the units that go now: a unit goes before those that it needs, and a timer with its service. A template goes last, because
    /// its instances may belong to the application only through it.
    /// </summary>
    private static Job[] ChooseNext(Job[] due, ClusterState state)
    {
        string[] units = [.. due.Select(job => job.Name).Where(name => !UnitName.IsTemplate(name))];
        if (units.Length == 0)
        {
            return due;
        }

        var depths = new DependencyGraph(state.Jobs, units).FindDepths(units, need => need.Kind != DependencyKinds.Trigger);
        int deepest = depths.Values.Max();
        return Array.FindAll(due, job => !UnitName.IsTemplate(job.Name) && depths[job.Service] == deepest);
    }

    private static Job? FindUnchanged(DeployRemoval removal, ClusterState state) =>
        state.Jobs.TryGetValue(removal.Unit, out var job) && job.Unit.Hash == removal.From ? job : null;
}
