using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Health;

/// <summary>Finds out where the URL of a check leads for a running unit.</summary>
internal static class CheckTargets
{
    /// <summary>Returns null if the settings have no check, or its port is unknown.</summary>
    /// <param name="machineAddress">The address of the unit's machine.</param>
    /// <param name="container">The container that the unit's file names, or null.</param>
    public static CheckTarget? Find(ServiceSettings settings, PublishedState state, string machineAddress, ContainerReference? container)
    {
        if (settings.Check is not { } url || ServiceAddress.Find(url.Port, state.Container, machineAddress) is not { } address)
        {
            return null;
        }

        // A container that is published only on another address must fail its check, because no proxy would reach it.
        address = settings.EndpointPort == url.Port ? address with { Host = machineAddress } : address;
        string host = Uri.CheckHostName(address.Host) == UriHostNameType.Unknown ? "127.0.0.1" : address.Host;
        var port = url.Host == ServiceSettings.OwnHost ? UnitEndpoint.FindProgramPort(container, state, address.Port) : null;
        url = url.Host == ServiceSettings.OwnHost ? new UriBuilder(url) { Host = host, Port = address.Port }.Uri : url;
        return new(url, settings, port, state.State.Restarts + (state.Container?.Restarts ?? 0));
    }
}
