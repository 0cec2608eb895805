using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Join;

/// <summary>The values of <c>--private-ports</c> and <c>--private-ports-allow</c>. Null: not given, so the cluster keeps its own.</summary>
public readonly record struct PortChoices(bool? IsOn, string? Allowed)
{
    /// <summary>The value of <c>--network</c>, or null.</summary>
    public string? Networks { get; init; }

    /// <summary>True if one of the two options for the ports is given.</summary>
    public bool IsGiven => IsOn is not null || Allowed is not null;

    public PrivatePorts Over(PrivatePorts? present) => new(IsOn ?? present?.IsOn ?? false, Allowed ?? present?.Allowed ?? "");
}
