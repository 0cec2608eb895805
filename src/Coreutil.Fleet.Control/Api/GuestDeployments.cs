using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Api;

/// <summary>Aborts the deployment of a preview for which a permanent application, a secret or a drain would wait.</summary>
internal static class GuestDeployments
{
    /// <summary>Returns what the command still has to wait for, which is the restore.</summary>
    /// <param name="app">The application of the command, or null.</param>
    public static async Task<Blocker> AbortAsync(
        Blocker blocker, string? app, RegistrySnapshot snapshot, IRegistry registry, CancellationToken cancel)
    {
        if (snapshot.Deployments.GetValueOrDefault(blocker.Deployment ?? 0) is not { } deployment)
        {
            return blocker;
        }

        if (deployment.Plan.App == app || snapshot.FindPreview(deployment.Plan.App) is null)
        {
            return blocker;
        }

        await AbortAsync(deployment, app, registry, cancel);
        return blocker with { Reason = $"That preview has the {blocker.Resource}, so its deployment is aborted.", Abort = null };
    }

    /// <summary>If the deployment has advanced meanwhile, the command's next request tries again.</summary>
    public static async Task AbortAsync(Deployment deployment, string? app, IRegistry registry, CancellationToken cancel)
    {
        if (deployment.Progress is { Phase: OperationPhase.Running, IsCommitted: false })
        {
            var reason = OperationReason.Aborted with { Text = $"it has given way to {app ?? "a permanent unit"}" };
            await RegistryCall.RunAsync(registry.AdvanceDeploymentAsync(deployment, deployment.Progress.Fail(reason), cancel));
        }
    }
}
