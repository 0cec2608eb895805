using Coreutil.Cluster.Join;
using Coreutil.Fleet.Migrations.History;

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

    /// <summary>Undoes the migration that a later upgrade must repeat. Without a store, that is left to the next member.</summary>
    public static async Task PrepareDowngradeAsync(ClusterDirectory cluster, TimeProvider time, CancellationToken cancel)
    {
        if (cluster.Roster is not { Own.IsWorker: false })
        {
            return;
        }

        try
        {
            using var store = new ClusterStore(cluster, InstalledServices.StoreSocket, time);
            await FormerKeyAccess.ForgetAsync(store.Keys, store.Paths, cancel);
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            // The downgrade may be the repair of that store.
        }
    }
}
