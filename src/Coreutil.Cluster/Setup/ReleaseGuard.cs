using Coreutil.Cluster.Join;
using Coreutil.Fleet.Migrations.History;
using Coreutil.Fleet.Registry;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Cluster.Setup;

/// <summary>Asks the rule of two releases before this machine gets another one, and prepares a downgrade.</summary>
public static class ReleaseGuard
{
    /// <summary>Returns why this machine may not run the version, or null. A cluster that does not answer counts as stopped.</summary>
    public static async Task<string?> FindObstacleAsync(
        ClusterDirectory cluster, string version, TimeProvider time, CancellationToken cancel)
    {
        if (cluster.Roster is null)
        {
            return null;
        }

        try
        {
            using var store = new ClusterStore(cluster, InstalledServices.StoreSocket, time);
            return await store.Releases.FindObstacleAsync(store.Own.Id, version, cancel) is { } obstacle
                ? $"{obstacle}. A stopped machine may count for half a minute"
                : null;
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            return null;
        }
    }

    /// <summary>Undoes the migrations, so that the earlier release reads the registry, and a later upgrade repeats them.</summary>
    /// <exception cref="SetupException">The store does not answer.</exception>
    public static async Task PrepareDowngradeAsync(ClusterDirectory cluster, TimeProvider time, CancellationToken cancel)
    {
        if (cluster.Roster is not { Own.IsWorker: false })
        {
            return;
        }

        try
        {
            using var store = new ClusterStore(cluster, InstalledServices.StoreSocket, time);
            var registry = new EtcdRegistry(store.Keys, store.Paths, new(store.Keys, store.Paths, time, NullLogger.Instance));
            await registry.RevertMigrationAsync(cancel);
            await FormerKeyAccess.ForgetAsync(store.Keys, store.Paths, cancel);
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            throw new SetupException($"cannot turn the records of applications back: {failure.Message}. "
                + "Repeat this when etcd answers, or see \"From the saved records\" in the guide to upgrades");
        }
    }
}
