using System.Net;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Hosts;

/// <summary>Finds what is exposed although the cluster's owner has not said so.</summary>
public static class OpenChoices
{
    public const string OfPorts = "each Port= is open to the network, and nobody has chosen that";

    /// <summary>A cluster on loopback addresses is a trial on one computer, and needs no filter.</summary>
    public static bool HasOpenPorts(RegistrySnapshot snapshot) => !snapshot.HasPortChoice
        && Admitted(snapshot).Any(machine => IPAddress.TryParse(machine.PublicIp, out var address) && !IPAddress.IsLoopback(address));

    public static string[] FindPublicAddresses(RegistrySnapshot snapshot) =>
        new PublicNetworks(snapshot.PublicNetworks).FindUnnamed(Admitted(snapshot).Select(machine => machine.PublicIp));

    public static string DescribePublic(string[] addresses) => $"{PublicNetworks.Harm}, and {addresses[0]} is a public address";

    /// <summary>Only <c>setup</c> and <c>node</c> record a choice, so nothing could end a complaint about another fleetd.</summary>
    private static IEnumerable<MachineState> Admitted(RegistrySnapshot snapshot) =>
        snapshot.Machines.Values.Where(machine => machine.PortFilter is not null);
}
