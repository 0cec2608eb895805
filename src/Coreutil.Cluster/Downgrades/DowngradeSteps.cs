using Coreutil.CloudInit;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Removal;
using Coreutil.Cluster.Setup;
using Coreutil.Core.Files;
using Coreutil.Etcd.Server;
using Coreutil.Fleet.Backups;

namespace Coreutil.Cluster.Downgrades;

/// <summary>
/// Does what only this release knows before the earlier one is installed. The earlier package then replaces the units with their
/// watchdogs, and its <c>coreutil setup</c> rewrites the drop-ins and restarts the daemons.
/// </summary>
/// <param name="report">Receives a line for each warning.</param>
public sealed class DowngradeSteps(Action<string> report, TimeProvider time)
{
    /// <summary>
    /// The running fleetd has turned its watchdog on, and the earlier unit would no longer let it feed that. systemd would then kill it
    /// before its turn.
    /// </summary>
    private const string Bridge = $"/run/systemd/system/{DaemonUnits.Fleet}.d/10-downgrade.conf";

    private static readonly string[] _watchdogMarks = ["/run/etcd.watchdog", "/run/fleetd.watchdog"];

    /// <summary>Each step can be repeated, and <c>coreutil setup</c> undoes it if the machine keeps this release after all.</summary>
    public static async Task PrepareAsync(CancellationToken cancel)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(Bridge)!);
        AtomicFile.WriteAllText(Bridge, "# \"coreutil setup downgrade\" writes this file.\n[Service]\nNotifyAccess=main\n");
        Array.ForEach(_watchdogMarks, File.Delete);

        // The next upgrade would take a file that the earlier release has changed for a damaged one, and bring the old content back.
        new ClusterDirectory(LocalCluster.Root).DropSpare();
        if (await HostPrograms.RunAsync("systemctl", ["daemon-reload"], "", cancel) != 0)
        {
            throw new SetupException("'systemctl daemon-reload' has failed: see its message above, then run this command again");
        }
    }

    public async Task<string[]> FindObstaclesAsync(Version wanted, CancellationToken cancel)
    {
        if (DowngradeRules.WhyUnknown(wanted) is { } unknown)
        {
            return [unknown];
        }

        var settings = await HostSettings.ReadAsync(cancel);
        var held = StartGuard.ListHeld(StartGuard.DirectoryIn(settings.Fleet.StateDirectory));
        return [.. await AskClusterAsync(cancel), .. DowngradeRules.OfMachine(held, EtcdServer.FindKnownDamage(settings.Store))];
    }

    /// <summary>A store that does not work prevents nothing, because the earlier release may be its repair.</summary>
    private async Task<string[]> AskClusterAsync(CancellationToken cancel)
    {
        var cluster = new ClusterDirectory(LocalCluster.Root);
        try
        {
            if (cluster.Roster is null)
            {
                return [];
            }

            using var store = new ClusterStore(cluster, InstalledServices.StoreSocket, time);
            var facts = await ClusterFacts.ReadAsync(store, "setup", cancel);
            return [.. DowngradeRules.OfCluster(facts.Registry, DowngradeRules.PreviousRevision)];
        }
        catch (Exception failure) when (failure is JoinException || ClusterStore.IsFailure(failure))
        {
            report($"warning: the units of the cluster are not checked: {failure.Message}");
            return [];
        }
    }
}
