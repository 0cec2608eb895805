using System.Collections.Immutable;
using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Releases;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// Decides which routed units without <c>Check=</c> must answer their route before they count as healthy. That holds only while their
/// deployment goes forward, because a stored release may always have answered with an error, and must still be able to return.
/// </summary>
public static class RouteTrials
{
    /// <summary>Returns the <see cref="DeployPlan.TrialFiles"/> of a plan that has its steps.</summary>
    /// <param name="changed">The units as the deployment leaves them.</param>
    public static string[]? ChooseFiles(DeployPlan plan, IEnumerable<Job> changed, RegistrySnapshot snapshot)
    {
        if (plan.Undoes is not null || snapshot.Machines.Values.Any(one => PreviousRelease.RefusesCheckNone(one.CoreutilVersion)))
        {
            return null;
        }

        var routed = changed.Where(job => job.Requirements.Service.TrialRoute is not null).Select(job => job.Name).ToHashSet();
        var steps = plan.Steps.Where(step => step.Target == TargetState.Launched && routed.Contains(step.Unit));

        // A new secret is to blame for an error only if the unit's present file has passed.
        var passed = AppRecords.Of(snapshot).Values.SelectMany(app => app.PassedFiles).ToHashSet();
        string[] files = [.. steps.Where(IsTried).Select(step => step.To).Distinct()];
        return files.Length == 0 ? null : files;

        bool IsTried(DeployStep step) => plan.Secret is null ? step.From != step.To || step.IsCheck : passed.Contains(step.From ?? "");
    }

    /// <summary>Returns the deployments that try files at present.</summary>
    public static IEnumerable<Deployment> FindTrying(ClusterState state) =>
        state.Deployments.Where(one => one is { Progress.Phase: OperationPhase.Running, Plan.TrialFiles: not null });

    /// <summary>Returns the <see cref="Assignment.OnTrial"/> of a machine with these units.</summary>
    public static ImmutableArray<string> Select(ImmutableArray<Job> units, string machineId, ClusterState state)
    {
        var tried = FindTrying(state).SelectMany(deployment => units.Where(job => Tries(deployment, job, machineId)));
        return [.. tried.Select(job => job.Name).Order(StringComparer.Ordinal)];
    }

    private static bool Tries(Deployment deployment, Job job, string machineId)
    {
        string[] files = deployment.Plan.TrialFiles!;
        if (job.Requirements.ExtraOf != deployment.Number)
        {
            return files.Contains(job.Version.On(machineId));
        }

        // An extra instance has the new file of its service, with a mark that changes the hash.
        string service = Instance.ServiceOf(job.Requirements.StandsFor ?? job.Name);
        return deployment.Plan.Steps.Any(step => files.Contains(step.To) && Instance.ServiceOf(step.Unit) == service);
    }
}
