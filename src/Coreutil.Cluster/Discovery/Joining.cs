using System.Collections.Immutable;

namespace Coreutil.Cluster.Discovery;

/// <summary>How a process without a data directory finds the cluster to join, or the cluster to which it forwards requests.</summary>
public sealed record Joining
{
    /// <summary>The URL as configured, because the IDs of the members depend on it. Empty: none.</summary>
    public string DiscoveryUrl { get; init; } = "";

    public Uri? DiscoveryProxy { get; init; }

    /// <summary>If the cluster is already complete, the process becomes a proxy (true) or fails (false).</summary>
    public bool FallsBackToProxy { get; init; } = true;

    public string SrvDomain { get; init; } = "";

    /// <summary>Tells the clusters of one domain apart, as in <c>_etcd-server-NAME._tcp</c>.</summary>
    public string SrvName { get; init; } = "";

    /// <summary>Always run as a proxy.</summary>
    public bool IsProxy { get; init; }

    /// <summary>The peers from <c>-peers</c> of etcd 0.4, as peer URLs.</summary>
    public ImmutableArray<string> Peers { get; init; } = [];

    /// <summary>The file of <c>coreutil setup</c> that makes this process a member with a roster, or a worker. Empty: none.</summary>
    public string RosterFile { get; init; } = "";
}
