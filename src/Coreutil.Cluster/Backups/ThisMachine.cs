using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Cluster.Setup;
using Coreutil.Fleet.Settings;

namespace Coreutil.Cluster.Backups;

/// <summary>The places and names of this machine, which differ between <c>coreutil setup</c> and <c>coreutil node</c>.</summary>
/// <param name="Root">The directory that holds the folder <c>cluster</c>.</param>
/// <param name="Id">The ID of the machine in the fleet.</param>
internal sealed record ThisMachine(string Root, string Id, ClusterMember Member, StoreFiles Store, FleetConfig Fleet, Uri FleetSocket)
{
    public ClusterDirectory Files => new(Root);

    /// <summary>The administrator's settings for the daemons.</summary>
    public string[] SettingsFiles { get; private init; } = [];

    public Protection Protection { get; private init; } = Protection.None;

    /// <summary>The ports for other machines are open also if the cluster has no other machine.</summary>
    public bool IsListening { get; init; }

    public static async Task<ThisMachine> OfSetupAsync(IPAddress? address, CancellationToken cancel)
    {
        var settings = await HostSettings.ReadAsync(cancel);
        var (store, fleet) = (settings.Store, settings.Fleet);
        string id = Requirements.MachineId();
        var member = InstalledServices.MemberAt(new MemberChoices(null, address, null).FindPresentAddress(new(LocalCluster.Root)), id);
        var socket = new Uri($"unix://{InstalledServices.FleetSocket}");
        return new(LocalCluster.Root, id, member, new(store.DataDirectory, store.WalDirectory), fleet, socket)
        {
            SettingsFiles = [InstalledServices.StoreVariables, InstalledServices.FleetVariables, FleetConfig.DefaultFile],
            IsListening = true,
            Protection = settings.Protection,
        };
    }

    public static ThisMachine OfNode(NodeRequest request)
    {
        var node = new NodeMember(request);
        var store = new StoreFiles(node.StoreDirectory, "");
        string root = request.DataDirectory;
        return new(root, node.ReadMachineId(), request.Member, store, new() { StateDirectory = root }, NodeRequest.FleetSocketIn(root))
        {
            Protection = node.Files.Protection,
        };
    }
}
