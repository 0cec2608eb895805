using System.Text;
using Coreutil.Cluster.Join;
using Coreutil.Core.Files;

namespace Coreutil.Cluster.Setup;

/// <summary>
/// The file of variables that gives fleetd, confd and etcdctl an external etcd. It has the password, so it cannot be a part of a drop-in,
/// which every user can read. Both systemd and a shell can read it.
/// </summary>
internal static class ExternalVariables
{
    public static string PathIn(ClusterDirectory cluster) => Path.Combine(cluster.EtcdDirectory, "environment");

    public static void Write(ClusterDirectory cluster, ExternalEtcd etcd)
    {
        var options = etcd.OptionsIn(cluster.EtcdDirectory);
        (string? Value, string[] Names)[] variables =
        [
            (etcd.Urls, ["FLEET_ETCD_SERVERS", "ETCDCTL_ENDPOINTS"]),
            ("v3", ["FLEET_ETCD_API", "CONFD_ETCD_API", "ETCDCTL_API"]),
            (options.CaFile, ["FLEET_ETCD_CAFILE", "CONFD_CLIENT_CAKEYS", "ETCDCTL_CA_FILE"]),
            (options.CertFile, ["FLEET_ETCD_CERTFILE", "CONFD_CLIENT_CERT", "ETCDCTL_CERT_FILE"]),
            (options.KeyFile, ["FLEET_ETCD_KEYFILE", "CONFD_CLIENT_KEY", "ETCDCTL_KEY_FILE"]),
            (etcd.User, ["FLEET_ETCD_USERNAME", "CONFD_USERNAME", "ETCDCTL_USERNAME"]),
            (etcd.Password, ["FLEET_ETCD_PASSWORD", "CONFD_PASSWORD", "ETCDCTL_PASSWORD"]),
        ];
        var lines = from variable in variables
                    where variable.Value is not null
                    from name in variable.Names
                    select $"{name}={Quote(variable.Value!)}\n";
        AtomicFile.Write(PathIn(cluster), Encoding.UTF8.GetBytes(string.Concat(lines)));
    }

    private static string Quote(string text) =>
        $"\"{string.Concat(text.Select(letter => letter is '"' or '\\' or '$' or '`' ? $"\\{letter}" : $"{letter}"))}\"";
}
