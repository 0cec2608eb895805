using System.Collections.Immutable;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Inspection;

/// <summary>The present use of a machine. It has either figures or an error.</summary>
/// <param name="Units">The units that run there.</param>
/// <param name="Cpu">The number of busy cores.</param>
/// <param name="Memory">The bytes that are not available to new programs.</param>
public sealed record MachineUsage(
    string Id, ImmutableArray<UnitUsage> Units, double? Cpu = null, int? Cores = null, long? Memory = null, long? MemoryTotal = null,
    string? Error = null)
{
    /// <summary>The fullest comes first. Null if the machine has an error.</summary>
    public DiskUse[]? Disks { get; init; }

    /// <summary>The last hour of the machine's ingress. Null unless the request has asked for it.</summary>
    public RouteHistory[]? Traffic { get; init; }
}

/// <summary>The present use of a unit, or of its container. It has either figures or an error.</summary>
/// <param name="Cpu">The number of busy cores.</param>
/// <param name="Memory">The bytes, without the cache of files that have not been used lately.</param>
public sealed record UnitUsage(string Name, double? Cpu = null, long? Memory = null, string? Error = null);
