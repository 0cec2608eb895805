using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Api;

/// <summary>
/// Halts the deployment of a preview that is in the way, or that ends. An abort would restore the old version, and wait for its health.
/// </summary>
internal static class GuestDeployments
{
    /// <summary>Halts the blocker if it is the deployment of another application that is a preview. Returns it with that reason.</summary>
    /// <param name="app">The application of the command, or null.</param>
    public static async Task<Blocker> ClearAsync(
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

        await HaltAsync(deployment, $"it has given way to {app ?? "a permanent unit"}", registry, cancel);
        return blocker with { Reason = $"That preview has the {blocker.Resource}, so its deployment is halted.", Abort = null };
    }

    /// <summary>If the deployment has advanced meanwhile, the command's next request tries again.</summary>
    public static async Task HaltAsync(Deployment deployment, string reason, IRegistry registry, CancellationToken cancel)
    {
        if (deployment.Progress.IsCommitted)
        {
            return;
        }

        var aborted = OperationReason.Aborted with { Text = reason };
        var failed = deployment.IsRestoring ? deployment.Progress : deployment.Progress.Fail(aborted);
        await RegistryCall.RunAsync(registry.AdvanceDeploymentAsync(deployment, failed with { Phase = OperationPhase.Halted }, cancel));
    }
}
