using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Operations;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>Compares the cluster with the files of a deployment, because units without a step can keep it from its goal too.</summary>
public static class DeployResult
{
    public static OperationReason Missed(string unit) => new(
        ReasonCode.Incomplete, $"{unit} was created, changed or destroyed meanwhile, and does not have the new file: deploy again", unit);

    /// <summary>Returns a reason if a unit lacks its file after all steps.</summary>
    internal static OperationReason? FindMissed(DeployPlan plan, ClusterState state)
    {
        if (plan.Files is not { } files)
        {
            return null;
        }

        // A new secret and a rollback do not bring a destroyed unit back.
        string? destroyed = plan.IsOfGivenFiles ? files.Keys.FirstOrDefault(name => !state.Jobs.ContainsKey(name)) : null;
        string? missed = destroyed ?? state.Jobs.Values.FirstOrDefault(HasOtherFile)?.Name;
        return missed is null ? null : Missed(missed);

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

    private static string WithoutPins(StoredUnit file) => SecretPins.Remove(new(UnitText.Read(file.Text))).Serialise();
}
