using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Applications.Requests;

/// <summary>Reads and aborts the stored deployments.</summary>
internal sealed class DeploymentRecords(OperationContext context)
{
    public static Deployment Find(RegistrySnapshot snapshot, int number) =>
        snapshot.Deployments.GetValueOrDefault(number)
        ?? throw NotFound($"deployment {number} is not in the registry: see 'fleetctl history'");

    public async Task<Dictionary<string, string>> ReadTextsAsync(int number, CancellationToken cancel)
    {
        var snapshot = await context.ReadAsync(cancel);
        return DeploymentPlanner.TextsOf(Find(snapshot, number).Plan, [], snapshot);
    }

    public async Task<DeployStatus> ReadAsync(int number, CancellationToken cancel)
    {
        var snapshot = await context.ReadAsync(cancel);
        var deployment = Find(snapshot, number);
        return new(deployment.Progress, OperationRules.WhyWaiting(snapshot, deployment)?.Text, deployment.Plan.Revision);
    }

    public async Task<DeployStatus> AbortAsync(int number, CancellationToken cancel)
    {
        // The engine advances several times in the first moments of a deployment, and each of its writes can come between.
        for (int attempt = 0; attempt < OperationContext.AbortAttempts; attempt++)
        {
            var snapshot = await context.ReadAsync(cancel);
            await context.Queue.ThrowIfCancelledAsync(snapshot, cancel);
            var deployment = Find(snapshot, number);
            if (deployment.Progress.Failure is not null)
            {
                return new(deployment.Progress, Revision: deployment.Plan.Revision);
            }

            if (deployment.Progress.IsOver)
            {
                string undo = Hint.ForApp(deployment.Plan.App, "rollback", $"{number}");
                ThrowIfRefused($"deployment {number} is done: undo it with {undo}", ErrorCode.AlreadyDone);
            }

            if (deployment.Progress.IsCommitted)
            {
                string text = $"deployment {number} has succeeded, and is removing units: roll it back when it is done";
                ThrowIfRefused(text, ErrorCode.AlreadyDone);
            }

            var next = deployment.Progress.Fail(OperationReason.Aborted);
            if (await RegistryCall.RunAsync(context.Registry.AdvanceDeploymentAsync(deployment, next, cancel)) > 0)
            {
                return new(next, Revision: deployment.Plan.Revision);
            }

            await context.PauseAsync(cancel);
        }

        throw new FleetApiException($"deployment {number} has continued meanwhile: run the command again");
    }
}
