using Coreutil.Etcd.Server.Settings;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Access;

/// <summary>Tells a member of etcd whether a fleet in its keys would break if the v3 API were on.</summary>
public static class V3Obstacles
{
    /// <inheritdoc cref="EtcdConfig.FindV3Obstacle"/>
    public static string? Find(IMemberStore store) => SharedKeyspace.FindObstacle(store.ReadAll("/"), store.Read);
}
