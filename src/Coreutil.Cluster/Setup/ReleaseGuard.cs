using Coreutil.Cluster.Join;

namespace Coreutil.Cluster.Setup;

/// <summary>Asks the rule of two releases before this machine gets another one.</summary>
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
}
