using Coreutil.Proxy.Control;

namespace Coreutil.Fleet.Registry.Records;

/// <summary>What a machine publishes about its ingress.</summary>
/// <param name="HasAcme">The operator lets this machine order certificates.</param>
/// <param name="Error">Why the proxy does not run, or null.</param>
public sealed record IngressState(int HttpPort, int HttpsPort, bool HasAcme, string? Error = null)
{
    /// <summary>The error until the first start has a result.</summary>
    public const string Starting = "starting";

    /// <summary>Null in a record without a report.</summary>
    public IngressReport? Report { get; init; }

    /// <summary>The options of <c>coreutil setup</c> for such an ingress, which a recovery names.</summary>
    public string? Options { get; init; }

    /// <summary>The machine's addresses on all its networks, at which an ingress that is cut off may still reach this one.</summary>
    public string[] Addresses { get => field ?? []; init; }
}

/// <summary>What only an ingress knows about the instances and hosts of the routes. All lists are empty while all is well.</summary>
/// <param name="Draining">The endpoints of the stopping instances that have requests of this ingress under way.</param>
/// <param name="Drained">Those that have none, and will get none. The ingress knows nothing yet about one in neither list.</param>
/// <param name="Unreachable">The endpoints that accept no connection from this machine.</param>
/// <param name="Pending">The endpoints whose first connection has no result yet, and the hosts whose certificate the proxy lacks.</param>
public sealed record IngressReport(string[] Draining, string[] Drained, string[] Unreachable, string[] Pending)
{
    public static IngressReport Empty { get; } = new([], [], [], []);

    /// <summary>The lingering endpoints whose older requests have ended. They are also among the draining ones.</summary>
    public string[] Settled { get => field ?? []; init; }

    public ClosedRoute[] Closed { get => field ?? []; init; }

    public RouteInMaintenance[] InMaintenance { get => field ?? []; init; }

    public bool IsSame(IngressReport other) => Draining.SequenceEqual(other.Draining) && Drained.SequenceEqual(other.Drained)
        && Unreachable.SequenceEqual(other.Unreachable) && Pending.SequenceEqual(other.Pending) && Closed.SequenceEqual(other.Closed)
        && Settled.SequenceEqual(other.Settled) && InMaintenance.SequenceEqual(other.InMaintenance);
}

/// <summary>A route whose <c>RoutePassword=</c> admits nobody.</summary>
public sealed record ClosedRoute(string Address, string Reason);
