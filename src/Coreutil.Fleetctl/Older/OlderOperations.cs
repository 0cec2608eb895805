using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Following;

namespace Coreutil.Fleetctl.Older;

/// <summary>Makes the status of a deployment or a drain from the routes of the releases before 0.4.0.</summary>
internal static class OlderOperations
{
    /// <param name="request">A dry run of it must have no steps at the end, because an older engine does not check that.</param>
    public static StatusReader Follow(IOperationsApi operations, Deployment deployment, DeployRequest? request) => async cancel =>
    {
        var (progress, waiting, revision) = await operations.ReadDeploymentAsync(deployment.Number, cancel);
        if (revision != deployment.Plan.Revision)
        {
            deployment = Array.Find(await operations.ListDeploymentsAsync(cancel), one => one.Number == deployment.Number) ?? deployment;
        }

        if (progress.Phase == OperationPhase.Done && request is not null)
        {
            var again = await operations.DeployAsync(request with { IsDryRun = true, IsSurge = false }, cancel);
            progress = progress with { Error = again.Plan.Steps is [var missed, ..] ? DeployResult.Missed(missed.Unit) : null };
        }

        return DeploymentStatus.Of(deployment with { Progress = progress }, waiting, RegistrySnapshot.Empty.Jobs);
    };

    public static async Task<StatusReader> DrainAsync(IFleetApi api, string[] ids, StopLimits limits, CancellationToken cancel)
    {
        // An older engine protects the last instance only by the usual limit.
        limits = limits.KeepsLastInstance ? StopLimits.Default : limits;
        string[] present = [.. ids.Intersect(await ListMachinesAsync(cancel))];
        foreach (string id in ids)
        {
            await api.Operations.DrainAsync(id, limits, cancel);
        }

        return async limit =>
        {
            var report = await api.Operations.PlanMovesAsync(ids, most: 1, limits.MaxUnavailable, limit);
            return MoveStatus.OfDrain(ids, report, moved: [], lost: present.Except(await ListMachinesAsync(limit)).FirstOrDefault());
        };

        async Task<IEnumerable<string>> ListMachinesAsync(CancellationToken limit) =>
            (await api.ListMachinesAsync(limit)).Select(machine => machine.Id);
    }
}
