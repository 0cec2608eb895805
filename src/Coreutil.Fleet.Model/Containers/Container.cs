using System.Collections.Immutable;
using System.Globalization;

namespace Coreutil.Fleet.Containers;

/// <summary>A container port that is published on the host.</summary>
public readonly record struct PublishedPort(string HostIp, int HostPort, int ContainerPort, string Protocol)
{
    /// <summary>Formats the port like <c>docker ps</c>.</summary>
    public override string ToString()
    {
        string host = HostIp.Contains(':', StringComparison.Ordinal) ? $"[{HostIp}]" : HostIp;
        return string.Create(CultureInfo.InvariantCulture, $"{host}:{HostPort}->{ContainerPort}/{Protocol}");
    }
}

/// <summary>A container's state as Docker reports it.</summary>
/// <param name="Name">The name without Docker's leading slash.</param>
/// <param name="Status">Docker's value: created, running, paused, restarting, removing, exited, dead.</param>
/// <param name="Health">starting, healthy or unhealthy. Null without a health check.</param>
/// <param name="Restarts">How often Docker restarted the container by its restart policy.</param>
/// <param name="Ports">The published ports, sorted by container port.</param>
public sealed record Container(string Name, string Status, string? Health, long Restarts, ImmutableArray<PublishedPort> Ports)
{
    /// <summary>The names of the lasting volumes that only its image declares, sorted.</summary>
    public ImmutableArray<string> ImageVolumes { get; init; } = [];

    // The generated equality would compare the arrays by reference. An unchanged container would then count as changed after each read.
    public bool Equals(Container? other) =>
        other is not null && (Name, Status, Health, Restarts) == (other.Name, other.Status, other.Health, other.Restarts)
        && Ports.SequenceEqual(other.Ports) && ImageVolumes.SequenceEqual(other.ImageVolumes);

    public override int GetHashCode() => HashCode.Combine(Name, Status, Health, Restarts, Ports.Length);

    /// <summary>Formats the container for people: <c>paas-8080 running (healthy), restarts 0, ports 0.0.0.0:49153->8080/tcp</c>.</summary>
    public override string ToString() => Describe($", restarts {Restarts}");

    /// <summary>Formats the container for a place that also shows the restarts of its unit, which are another number.</summary>
    public string DescribeBesideUnit() => Describe(Restarts > 0 ? $", restarts by its engine {Restarts}" : "");

    private string Describe(string restarts)
    {
        string health = Health is null ? "" : $" ({Health})";
        string ports = Ports.IsEmpty ? "" : $", ports {string.Join(' ', Ports)}";
        return $"{Name} {Status}{health}{restarts}{ports}";
    }
}
