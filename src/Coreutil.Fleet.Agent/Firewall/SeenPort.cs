using Coreutil.Fleet.Containers;

namespace Coreutil.Fleet.Firewall;

/// <summary>A port of the machine on which an engine has published the <c>Port=</c> of a unit.</summary>
/// <param name="Family"><c>ipv4</c> or <c>ipv6</c>. Null stands for both.</param>
public sealed record SeenPort(int Port, string? Family)
{
    /// <param name="port">The value of <c>Port=</c>, which names a port of the machine, or else one in the container.</param>
    public static SeenPort[] Of(Container? container, int port)
    {
        PublishedPort[] published = [.. (container?.Ports ?? []).Where(one => one.Protocol == "tcp")];
        if (published.Any(one => one.HostPort == port))
        {
            return [new(port, Family: null)];
        }

        // Docker may choose another number for IPv6 than for IPv4. In the other family, each number can then belong to a public container.
        SeenPort[] ways = [.. published.Where(one => one.ContainerPort == port).Select(one => new SeenPort(one.HostPort, FamilyOf(one)))];
        bool differs = ways.Any(way => way.Family != ways[0].Family && way.Port != ways[0].Port);
        return differs ? ways : [.. ways.Select(way => way with { Family = null }).Distinct()];
    }

    private static string FamilyOf(PublishedPort port) => port.HostIp.Contains(':', StringComparison.Ordinal) ? "ipv6" : "ipv4";
}
