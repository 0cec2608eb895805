using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>What operations must know about services with <c>CheckPrimary=</c>.</summary>
internal static class Primaries
{
    /// <summary>True for a primary that works. It stops last, so that its service changes the primary only once.</summary>
    public static bool Is(ClusterState state, Instance instance) =>
        StateOf(state, instance) is { PrimaryClaim: not null, IsStandby: false } && !Readiness.IsDown(state, instance);

    public static bool HasClients(ClusterState state, Instance instance) => StateOf(state, instance)?.Endpoint is not null;

    /// <summary>Returns a reason if the unit is launched with <c>CheckPrimary=</c>, and no instance of its service gets clients.</summary>
    public static OperationReason? FindMissing(ClusterState state, string unit)
    {
        if (state.Jobs.GetValueOrDefault(unit) is not { TargetState: TargetState.Launched, Requirements.Service.HasPrimary: true } job)
        {
            return null;
        }

        var states = state.Jobs.Values.Where(other => other.Service == job.Service)
            .SelectMany(other => state.HoldersOf(other.Name).Where(state.Machines.ContainsKey), state.StateOf);
        if (states.Any(one => one is { Endpoint: not null } or { IsBusy: true }))
        {
            return null;
        }

        return new(ReasonCode.NotHealthy, $"{job.Service} has no primary, because no healthy instance passes CheckPrimary=", job.Name);
    }

    public static IEnumerable<OperationReason> FindMissing(ClusterState state, IEnumerable<string> units) =>
        units.Select(unit => FindMissing(state, unit)).OfType<OperationReason>().DistinctBy(reason => reason.Text);

    private static PublishedState? StateOf(ClusterState state, Instance instance) =>
        state.Jobs.TryGetValue(instance.Unit, out var job) ? state.StateOf(job, instance.Machine ?? job.TargetMachine) : null;
}
