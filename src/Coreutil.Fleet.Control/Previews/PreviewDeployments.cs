using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Previews;

/// <summary>
/// Halts the deployment of a preview that is in the way, or that ends. An abort would restore the old version, and wait for its health.
/// </summary>
internal static class PreviewDeployments
{
    /// <summary>Returns the blocker's deployment if that is of another application, which is a preview.</summary>
    /// <param name="app">The application of the command, or null.</param>
    public static Deployment? Find(Blocker blocker, string? app, RegistrySnapshot snapshot)
    {
        var deployment = snapshot.OpenDeployments.FirstOrDefault(open => open.Number == blocker.Deployment);
        return deployment?.Plan.App != app && snapshot.FindPreview(deployment?.Plan.App) is not null ? deployment : null;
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
