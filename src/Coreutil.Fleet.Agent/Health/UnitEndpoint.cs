using System.Net;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Health;

/// <summary>The <c>Port=</c> of a running unit, from both sides.</summary>
/// <param name="Address">The <c>HOST:PORT</c> to which proxies connect.</param>
public sealed record UnitEndpoint(string Address, ProgramPort Port)
{
    public static UnitEndpoint Of(ContainerReference? container, PublishedState state, string host, int port)
    {
        int published = ServiceAddress.Find(port, state.Container, host)?.Port ?? port;
        string address = IPAddress.TryParse(host, out var ip) ? $"{new IPEndPoint(ip, published)}" : $"{host}:{published}";
        return new(address, FindProgramPort(container, state, published));
    }

    /// <summary>Returns where a port of the machine leads.</summary>
    public static ProgramPort FindProgramPort(ContainerReference? container, PublishedState state, int published)
    {
        var inner = (state.Container?.Ports ?? []).Where(port => port.HostPort == published).Select(port => port.ContainerPort);
        return new(state.UnitName, state.Container is { Status: "running" } ? container : null, inner.FirstOrDefault(published));
    }
}
