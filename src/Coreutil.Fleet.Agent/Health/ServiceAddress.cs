using Coreutil.Fleet.Containers;

namespace Coreutil.Fleet.Health;

/// <summary>The address where other machines reach a unit.</summary>
internal readonly record struct ServiceAddress(string Host, int Port)
{
    /// <summary>Returns null if neither the unit nor its container names a port.</summary>
    /// <param name="port">A port of the host, or a port inside the container. Null: the container's first published port.</param>
    /// <param name="container">The unit's container, or null.</param>
    /// <param name="host">The address of the machine.</param>
    public static ServiceAddress? Find(int? port, Container? container, string host)
    {
        PublishedPort[] published = [.. (container?.Ports ?? []).OrderBy(one => one.Protocol != "tcp")];
        return published.Where(one => one.HostPort == port).Concat(published.Where(one => port is null || one.ContainerPort == port)).ToArray() switch
        {
            [var first, ..] => new(first.HostIp is "" or "0.0.0.0" or "::" ? host : first.HostIp, first.HostPort),
            _ => port is { } plain ? new(host, plain) : null,
        };
    }
}
