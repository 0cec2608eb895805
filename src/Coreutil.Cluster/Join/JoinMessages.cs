using System.Text.Json.Serialization;

namespace Coreutil.Cluster.Join;

/// <summary>The request of a machine to become a member.</summary>
/// <param name="Secret">The second part of the token.</param>
/// <param name="Claim">A random number that only this machine knows. It permits the machine to use the token again.</param>
/// <param name="Name">The name of the new member.</param>
/// <param name="PeerUrl">The URL where the other members will reach the new one.</param>
internal sealed record JoinRequest(string Secret, string Claim, string Name, string PeerUrl);

/// <summary>The positive answer. The machine is now a member.</summary>
/// <param name="Authority">The certificate of the cluster's authority with its key. With it, each member can invite others.</param>
/// <param name="InitialCluster">All members, in the format of <c>etcd --initial-cluster</c>.</param>
public sealed record JoinReply(string Authority, string InitialCluster);

[JsonSourceGenerationOptions(RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(JoinRequest))]
[JsonSerializable(typeof(JoinReply))]
internal sealed partial class JoinJson : JsonSerializerContext;
