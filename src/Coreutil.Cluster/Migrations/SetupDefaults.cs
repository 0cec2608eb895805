using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Migrations;

/// <summary>
/// Completes the settings that <c>coreutil setup</c> of 0.2.0 has written, so that an upgrade of the program needs no second setup.
/// </summary>
public static class SetupDefaults
{
    /// <summary>A fleetd that uses the certificate of a member gets the cluster's key for secrets.</summary>
    public static FleetConfig Complete(FleetConfig config)
    {
        bool isMember = config.TlsCertFile?.StartsWith($"{InstalledServices.ClusterDirectory}/cluster/", StringComparison.Ordinal) == true;
        return isMember && config.SecretKeyFile is null
            ? config with { SecretKeyFile = new ClusterDirectory(InstalledServices.ClusterDirectory).SecretKeyFile }
            : config;
    }
}
