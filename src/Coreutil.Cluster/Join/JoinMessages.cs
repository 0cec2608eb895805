using System.Text.Json.Serialization;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Join;

/// <summary>The request of a machine to join. Its invitation decides whether it becomes a member or a worker.</summary>
/// <param name="Secret">The second part of the token.</param>
/// <param name="Claim">A random number that only this machine knows. It permits the machine to use the token again.</param>
/// <param name="Name">The name of the new member.</param>
/// <param name="PeerUrl">The URL where the other members will reach the new one. Empty if the machine cannot listen there.</param>
/// <param name="Host">The machine with its key.</param>
/// <param name="Proof">A signature by the earlier key of the machine, with which it may replace its own entry of the roster.</param>
internal sealed record JoinRequest(string Secret, string Claim, string Name, string PeerUrl, Host Host, byte[]? Proof = null)
{
    /// <summary>The member only checks the request.</summary>
    public bool IsTrial { get; init; }

    /// <summary>The version of coreutil on the machine. Null from the release before this one.</summary>
    public string? Version { get; init; }

    /// <summary>The value of <c>--network</c>, or null.</summary>
    public string? Networks { get; init; }

    /// <summary>The text that <see cref="Proof"/> signs. It fits only this invitation and this new key.</summary>
    public string TextToSign() => $"coreutil join {Secret} {Host.Key}";
}

/// <summary>The positive answer. The machine now belongs to the cluster.</summary>
/// <param name="Authority">The certificate of the cluster's authority. A member gets it with its key, so that it can invite others.</param>
/// <param name="InitialCluster">All members, in the format of <c>etcd --initial-cluster</c>. Empty if the machine gets no member.</param>
/// <param name="Etcd">Null if the cluster has built-in members.</param>
public sealed record JoinReply(string Authority, string InitialCluster, RosterFile Roster, MemberView Inviter, ExternalEtcd? Etcd = null)
{
    /// <summary>The machine would be admitted, and is not yet. Such an answer has no authority.</summary>
    public bool IsTrial { get; init; }

    /// <summary>Only the answer to a trial tells this.</summary>
    public bool HasPrivatePorts { get; init; }
}

/// <summary>What a member tells a machine that joins, or that checks itself.</summary>
/// <param name="ClosedPorts">Describes the ports of that machine which the member does not reach.</param>
public sealed record MemberView(Host Member, DateTimeOffset Time, string Version, Protection Protection, string[] ClosedPorts);

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(JoinRequest))]
[JsonSerializable(typeof(JoinReply))]
internal sealed partial class JoinJson : JsonSerializerContext;
