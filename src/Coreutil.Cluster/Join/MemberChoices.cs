using System.Net;
using Coreutil.Core.Net;

namespace Coreutil.Cluster.Join;

/// <summary>The choices of the user for this machine.</summary>
/// <param name="Join">The cluster to join. Null: this machine begins a cluster, or continues its own.</param>
/// <param name="Address">The address for other members. Null: not given.</param>
/// <param name="Metadata">The metadata of the machine. Null: not given.</param>
public sealed record MemberChoices(JoinTarget? Join, IPAddress? Address, string? Metadata)
{
    /// <summary>The join may stop the units of an earlier cluster, and move its data aside. A restart may cost the quorum.</summary>
    public bool IsForced { get; init; }

    /// <summary>The value of <c>metrics_listen</c>. Empty: none. Null: not given.</summary>
    public string? Metrics { get; init; }

    /// <summary>The group that may use fleetctl. Empty: none. Null: not given.</summary>
    public string? Group { get; init; }

    /// <summary>The bridges whose containers may use etcd. Empty: none. Null: not given.</summary>
    public string? Bridges { get; init; }

    /// <summary>The value of <c>fence</c>. Null: not given.</summary>
    public bool? Fences { get; init; }

    /// <summary>The v3 API of the built-in etcd is switched on.</summary>
    public bool EnablesV3 { get; init; }

    /// <summary>The given options of the ingress, by their names in fleet.conf.</summary>
    public IReadOnlyDictionary<string, string> Ingress { get; init; } = new Dictionary<string, string>();

    public PortChoices Ports { get; init; }

    public EtcdChoices Etcd { get; init; } = EtcdChoices.None;

    /// <summary>A machine keeps its address until the user names another one. Only a new join replaces one that it has lost.</summary>
    public IPAddress FindAddress(ClusterDirectory cluster) =>
        Join is not null && (IsForced || !cluster.HasJoinedWith(Join.Token)) ? FindPresentAddress(cluster) : Choose(cluster.Address);

    /// <summary>Returns the address for a join or a restore.</summary>
    public IPAddress FindPresentAddress(ClusterDirectory cluster) =>
        Choose(cluster.FindRoster()?.HasLostAddress() == true ? null : cluster.Address);

    private IPAddress Choose(IPAddress? stored) => Address ?? stored ?? Join?.FindOwnAddress() ?? LocalAddress.MainOfAnyFamily();
}
