using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api;

/// <summary>Collects the engine's reasons for one unit.</summary>
internal static class PlacementReports
{
    public static PlacementReport Of(RegistrySnapshot snapshot, Job job)
    {
        var state = ClusterState.Of(snapshot);
        var (summary, machines) = Schedule.Explain(state, job);
        string?[] parts =
        [
            summary,
            job.Requirements.Resources.Reserved is > 0 and var bytes ? $"it reserves {Resources.Size(bytes)}" : null,
            state.StateOf(job, job.TargetMachine)?.Trouble is { } trouble ? $"it {trouble}" : null,
            state.Deployment is { } deployment ? new Rollout(deployment, state).Explain(job.Name) : null,
            Moves.Explain(state, job),
        ];
        return new(job.Name, job.TargetMachine, string.Join("; ", parts.OfType<string>()), machines);
    }
}
