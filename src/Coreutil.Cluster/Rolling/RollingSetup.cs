using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Cluster.Rolling;

/// <summary>Carries out <c>coreutil setup --rolling</c>, which takes the steps of a setup through a <see cref="GatePass"/>.</summary>
/// <param name="acceptsMissing">The run does not wait for what earlier commands have left down.</param>
public sealed class RollingSetup(SetupSteps steps, bool acceptsMissing, Action<string> report, TimeProvider time)
{
    /// <exception cref="SetupException">The cluster has not recovered.</exception>
    public async Task<SetupResult> RunAsync(MemberChoices choices, CancellationToken cancel)
    {
        var cluster = new ClusterDirectory(InstalledServices.ClusterDirectory);
        if (cluster.Roster is null)
        {
            return await steps.RunAsync(choices, cancel);
        }

        // This comes before the turn, because two runs on one machine would hold that under the same name.
        using var onlyRun = Requirements.Lock();
        using var store = new ClusterStore(cluster, InstalledServices.StoreSocket, time);
        await using var pass = GatePass.For(store, "setup", store.Own.Id, report, time);
        string acceptance = $"run 'coreutil setup --rolling --accept-missing' on {store.Own.Address}";
        if (!await pass.CanReadAsync(cancel))
        {
            // A machine without a working store has nothing to take away, and may need just this run.
            var repaired = await steps.RunAloneAsync(choices, beforeRestart: null, cancel);
            await FinishRepairAsync(cluster, acceptance, cancel);
            return repaired;
        }

        await pass.TakeTurnAsync(store.Own.Address, cancel);
        if (acceptsMissing)
        {
            await pass.AcceptMissingAsync(cancel);
        }

        var result = await steps.RunAloneAsync(choices, BeforeRestartAsync, cancel);
        await AwaitRecoveryAsync(pass, acceptance, cancel);
        return result;

        async Task BeforeRestartAsync()
        {
            await pass.AdmitAsync(acceptance, cancel);
            await pass.RecordAsync(DowntimeCause.Setup, cancel);
        }
    }

    private static async Task AwaitRecoveryAsync(GatePass pass, string acceptance, CancellationToken cancel)
    {
        if (await pass.AwaitRecoveryAsync(acceptance, cancel) is { } missing)
        {
            throw new SetupException(missing);
        }
    }

    /// <summary>An earlier run may have broken the store, and left a baseline. The repair may have changed the way to the store.</summary>
    private async Task FinishRepairAsync(ClusterDirectory cluster, string acceptance, CancellationToken cancel)
    {
        using var store = new ClusterStore(cluster, InstalledServices.StoreSocket, time);
        await using var pass = GatePass.For(store, "setup", store.Own.Id, report, time);
        if (acceptsMissing)
        {
            await pass.AcceptMissingAsync(cancel);
        }

        await AwaitRecoveryAsync(pass, acceptance, cancel);
    }
}
