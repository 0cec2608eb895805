using Coreutil.Cluster.Checks;
using Coreutil.Cluster.Join;
using Coreutil.Core.Tls;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Setup;

/// <summary>The cluster of a machine that is set up.</summary>
public static class LocalCluster
{
    /// <summary>The directory that holds the folder <c>cluster</c>.</summary>
    public const string Root = InstalledServices.ClusterDirectory;

    /// <summary>Returns null for a fleetd that <c>coreutil setup</c> has not configured.</summary>
    /// <param name="report">Receives a line if a file of the cluster was damaged.</param>
    public static async Task<ClusterPlace?> OpenAsync(FleetConfig config, Action<string> report, CancellationToken cancel)
    {
        if (config.RosterFile?.StartsWith($"{Root}/", StringComparison.Ordinal) != true)
        {
            return null;
        }

        var cluster = new ClusterDirectory(Root);
        await ClusterFileRepair.RunAsync(cluster, SystemdHost.Local, report, cancel);
        return PlaceOf(cluster);
    }

    /// <exception cref="SetupException">This machine is not set up.</exception>
    public static ClusterPlace Find()
    {
        var cluster = new ClusterDirectory(InstalledServices.ClusterDirectory);
        return cluster.Address is null
            ? throw new SetupException("this machine is not set up yet: run 'coreutil setup' first")
            : PlaceOf(cluster);
    }

    /// <inheritdoc cref="Find"/>
    public static async Task<MachineChecks> FindChecksAsync(TimeProvider time, CancellationToken cancel)
    {
        var settings = await HostSettings.ReadAsync(cancel);
        var place = Find();
        var fleet = settings.Fleet with { MachineId = Requirements.MachineId() };
        return new(place, settings.Store.DataDirectory, fleet, time) { HasSystemd = true };
    }

    /// <summary>Returns null unless this machine is a member whose store answers. The caller may be about to repair that.</summary>
    public static Task<(string OwnId, RegistrySnapshot Snapshot)?> TryReadAsync(TimeProvider time, CancellationToken cancel) =>
        TryReadAsync(new(Root), InstalledServices.StoreSocket, time, cancel);

    internal static async Task<(string OwnId, RegistrySnapshot Snapshot)?> TryReadAsync(
        ClusterDirectory cluster, Uri rootSocket, TimeProvider time, CancellationToken cancel)
    {
        if (cluster.FindRoster() is not { Own.IsWorker: false })
        {
            return null;
        }

        try
        {
            using var store = new ClusterStore(cluster, rootSocket, time);
            return (store.Own.Id, await RegistryTree.ReadAsync(store.Keys, store.Paths, cancel));
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure) || failure is IOException or TlsFilesException)
        {
            return null;
        }
    }

    private static ClusterPlace PlaceOf(ClusterDirectory cluster) =>
        new(cluster, InstalledServices.StoreSocket, new($"unix://{InstalledServices.FleetSocket}"), "setup")
        {
            ReadProtectionAsync = async cancel => (await HostSettings.ReadAsync(cancel)).Protection,
        };
}
