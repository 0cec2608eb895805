using Coreutil.CloudInit;
using Coreutil.Cluster.Join;
using Coreutil.Core.Linux;

namespace Coreutil.Cluster.Setup;

/// <summary>
/// Restores a damaged file of the cluster on a machine with systemd. etcd keeps the copy that it has got at its start, and starts before
/// fleetd. So it needs a restart if it has accepted the damaged file.
/// </summary>
internal static class ClusterFileRepair
{
    public static async Task RunAsync(ClusterDirectory cluster, SystemdHost systemd, Action<string> report, CancellationToken cancel)
    {
        if (cluster.Mend(report) is not { } path)
        {
            return;
        }

        string? copyOfEtcd = SmallFile.TryReadText($"{systemd.Root}{InstalledServices.Credentials}/{Path.GetFileName(path)}");
        if (copyOfEtcd is not null && copyOfEtcd != SmallFile.TryReadText(path))
        {
            report("etcd has started with the damaged file, and is restarted");
            await systemd.AskAsync(["try-restart", "--no-block", "--", DaemonUnits.Etcd], cancel);
        }
    }
}
