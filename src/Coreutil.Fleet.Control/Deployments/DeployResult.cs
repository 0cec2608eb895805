using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>Compares the cluster with the files of a deployment, because units without a step can keep it from its goal too.</summary>
public static class DeployResult
{
    /// <summary>Returns a reason if a unit lacks its file after all steps.</summary>
    internal static OperationReason? FindMissed(DeployPlan plan, ClusterState state)
    {
        if (plan.Files is not { } files)
        {
            return null;
        }

        // A new secret and a rollback do not bring a destroyed unit back.
        string? destroyed = plan.IsOfGivenFiles ? files.Keys.FirstOrDefault(name => !state.Jobs.ContainsKey(name)) : null;
        var staying = state.Jobs.RemoveRange(plan.Removals.Select(removal => removal.Unit));
        string? missed = destroyed ?? staying.Values.FirstOrDefault(HasOtherFile)?.Name;
        return FindOldSecret(plan, state) ?? (missed is null ? null : Missed(missed));

        bool HasOtherFile(Job job)
        {
            if (files.TryGetValue(job.Name, out string? hash))
            {
                return job.Version != JobVersion.Of(hash);
            }

            if (job.IsExtra || !plan.IsOfGivenFiles || !files.TryGetValue(job.Service, out hash) || job.Unit.Hash == hash)
            {
                return false;
            }

            // The instance has secrets of its own if their names have %i.
            return state.FindFile(hash) is { } template && WithoutPins(template) != WithoutPins(job.Unit);
        }
    }

    /// <summary>Returns the launched services that the files cover, and that have no step.</summary>
    internal static IEnumerable<string> UnchangedOf(DeployPlan plan, ClusterState state)
    {
        if (plan is not { IsOfGivenFiles: true, Files: { } files })
        {
            return [];
        }

        // The service of a timer, socket or path is down most of the time.
        var triggered = state.Jobs.Values.Select(job => job.Requirements.Triggered).OfType<string>();
        return state.Jobs.Values.Where(job => files.ContainsKey(job.Name) || files.ContainsKey(job.Service))
            .Where(job => job is { TargetState: TargetState.Launched, IsExtra: false, RunsOnce: false })
            .Select(job => job.Name).Except(plan.Steps.Select(step => step.Unit).Concat(triggered))
            .Except(plan.Removals.Select(removal => removal.Unit));
    }

    /// <summary>Returns the worst state among the units, or null if all are healthy.</summary>
    internal static WaitReason? FindDown(IEnumerable<string> units, ClusterState state)
    {
        var jobs = units.Select(state.Jobs.GetValueOrDefault).OfType<Job>();
        if (Shortfall.Find(jobs, state, new(state)).MaxBy(one => one.IsFinal) is not { } worst)
        {
            return null;
        }

        string text = $"{Instance.Of(state.Jobs[worst.Unit], worst.Machine)} has this file already, but {worst.Trouble}: {worst.Advice}";
        return new(new(ReasonCode.Incomplete, text, worst.Unit, worst.Machine), HasFailed: worst.IsFinal, worst.IsFinal);
    }

    /// <summary>Returns a reason if a timer, socket or path has passed its step untested, because its service is unloaded.</summary>
    internal static OperationReason? FindIdleTrigger(DeployPlan plan, ClusterState state)
    {
        var staying = plan.Steps.Select(step => step.Unit).Except(plan.Removals.Select(removal => removal.Unit));
        var jobs = (plan.Secret is null ? staying : []).Select(state.Jobs.GetValueOrDefault).OfType<Job>();
        var idle = jobs.Select(job => Shortfall.OfIdleTrigger(job, state)).FirstOrDefault(one => one is not null);
        return idle is null ? null : new(ReasonCode.Incomplete, $"{idle.Unit} {idle.Trouble}: {idle.Advice}", idle.Unit);
    }

    /// <summary>Finds a unit that was created during the change of a secret, and so has got the old value.</summary>
    private static OperationReason? FindOldSecret(DeployPlan plan, ClusterState state)
    {
        foreach (var change in plan.AllSecrets)
        {
            // A preview gets a value in a deployment of its own, which concerns no other unit.
            bool isOnlyForPreview = plan.IsOfPreview && change.From == change.To;
            var concerned = state.Jobs.Values.Where(job => job.App == plan.App || !(isOnlyForPreview || state.IsOfPreview(job)));
            if (concerned.FirstOrDefault(job => StaleSecrets.Lacks(job, change.To)) is { } missed)
            {
                return new(ReasonCode.Incomplete, $"{missed.Name} {StaleSecrets.Describe(change.To.Name)}", missed.Name);
            }
        }

        return null;
    }

    private static OperationReason Missed(string unit) => new(
        ReasonCode.Incomplete, $"{unit} was created, changed or destroyed meanwhile, and does not have the new file: deploy again", unit);

    private static string WithoutPins(StoredUnit file) => SecretPins.Remove(new(UnitText.Read(file.Text))).Serialise();
}
