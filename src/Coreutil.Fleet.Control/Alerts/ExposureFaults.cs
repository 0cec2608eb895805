using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Alerts;

/// <summary>The rules for what the cluster's owner has still to choose.</summary>
internal static class ExposureFaults
{
    public static IEnumerable<Fault> Find(RegistrySnapshot snapshot)
    {
        if (OpenChoices.HasOpenPorts(snapshot))
        {
            string cause = $"{OpenChoices.OfPorts}: close the ports, or keep them open with --private-ports=false";
            yield return AlertKind.PortsOpen.Of("", cause, "coreutil setup --private-ports");
        }

        if (OpenChoices.FindPublicAddresses(snapshot) is [_, ..] addresses)
        {
            string cause = $"{OpenChoices.DescribePublic(addresses)}: move them to a private network, or accept that";
            yield return AlertKind.NetworkPublic.Of("", cause, "coreutil setup --network", PublicNetworks.Around(addresses));
        }
    }
}
