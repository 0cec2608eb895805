using Coreutil.Cluster.Join;

namespace Coreutil.Cluster.Setup;

/// <summary>The cluster of a machine that is set up.</summary>
public static class LocalCluster
{
    /// <exception cref="SetupException">This machine is not set up.</exception>
    public static ClusterPlace Find()
    {
        var cluster = new ClusterDirectory(InstalledServices.ClusterDirectory);
        return cluster.Address is null
            ? throw new SetupException("this machine is not set up yet: run 'coreutil setup' first")
            : new(cluster, InstalledServices.StoreSocket, new($"unix://{InstalledServices.FleetSocket}"), "setup");
    }
}
