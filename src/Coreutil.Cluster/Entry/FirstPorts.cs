using System.Net;
using Coreutil.Cluster.Join;
using Coreutil.Fleet.Firewall;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;

namespace Coreutil.Cluster.Entry;

/// <summary>Closes the ports of a new cluster, unless its owner opens them.</summary>
public static class FirstPorts
{
    /// <summary>Returns the setting of a cluster that <c>coreutil setup</c> begins.</summary>
    public static PrivatePorts OfSetup(PortChoices choices) => choices.Over(PrivatePorts.On);

    /// <summary>Returns that of a node, or null for none. A node on a loopback address is a trial, which needs no root.</summary>
    public static PrivatePorts? OfNode(PortChoices choices, IPAddress address) =>
        IPAddress.IsLoopback(address) ? null : OfSetup(choices);

    /// <summary>Tells before the first change that this machine will take no unit with <c>Port=</c>.</summary>
    public static async Task NoteObstacleAsync(PrivatePorts? setting, Action<string> report, CancellationToken cancel)
    {
        if (setting is { IsOn: true } && await new Nft().ProbeAsync(cancel) is { } obstacle)
        {
            report($"note: this machine takes no unit with Port= until it can close that port ({obstacle}), "
                + "or until --private-ports=false opens the cluster's ports");
        }
    }

    /// <summary>
    /// Call it before the first machine enters the roster, so that a run that is interrupted finds the cluster still new. A registry that
    /// has units is not new, because their clients may come from anywhere.
    /// </summary>
    public static async Task WriteIfNewAsync(ClusterStore store, PrivatePorts setting, CancellationToken cancel)
    {
        if (await store.Roster.ReadAsync(cancel) is not { Hosts.IsEmpty: true, PrivatePorts: null })
        {
            return;
        }

        var snapshot = await RegistryTree.ReadAsync(store.Keys, store.Paths, cancel);
        if (snapshot.Jobs.IsEmpty && snapshot.Machines.Keys.All(id => id == store.Own.Id))
        {
            await store.Roster.WriteAsync(setting, cancel);
        }
    }
}
