using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments.Planning;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleetctl.Older;

/// <summary>Plans a rollback for a fleetd before revision 6, which takes it only as a deployment of the old files.</summary>
internal static class OlderRollback
{
    public static async Task<DeployRequest> PlanAsync(
        IFleetApi api, TextWriter remarks, Deployment undone, DeployRequest request, CancellationToken cancel)
    {
        if (undone.Plan.Secret is { } secret)
        {
            return request with { Secret = secret.From };
        }

        var present = (await api.ListUnitsAsync(cancel)).Select(unit => unit.Name).ToHashSet(StringComparer.Ordinal);
        var plan = new RollbackPlan(undone, request.Units?.ToHashSet(), present, request.IsPruning);
        if (plan.IsEmpty)
        {
            throw new FleetApiException(RollbackPlan.NothingGoesBack(undone.Number, plan.Remarks));
        }

        foreach (string remark in plan.Remarks)
        {
            await remarks.WriteLineAsync(remark);
        }

        return request with { Files = [.. plan.Files], Remove = [.. plan.Remove], IsPruning = false };
    }
}
