using System.Net;
using Coreutil.Core.Net;

namespace Coreutil.Cluster.Join;

/// <summary>The choices of the user for this machine.</summary>
/// <param name="Join">The cluster to join. Null: this machine begins a cluster, or continues its own.</param>
/// <param name="Address">The address for other members. Null: not given.</param>
/// <param name="Metadata">The metadata of the machine. Null: not given.</param>
public sealed record MemberChoices(JoinTarget? Join, IPAddress? Address, string? Metadata)
{
    public IPAddress FindAddress(ClusterDirectory cluster) => Address ?? cluster.Address ?? Join?.FindOwnAddress() ?? LocalAddress.Main();
}
