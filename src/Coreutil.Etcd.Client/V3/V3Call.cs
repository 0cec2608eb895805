using Google.Protobuf;

namespace Coreutil.Etcd.Client.V3;

/// <summary>A request of the v3 API, for either transport.</summary>
/// <param name="Path">The path at the gateway, after <c>/v3/</c>.</param>
/// <param name="GrpcMethod">As in <c>KV/Txn</c>. Null for a rare call, which always uses the gateway.</param>
internal sealed record V3Call(string Path, IMessage Message, string? GrpcMethod = null)
{
    /// <inheritdoc cref="EtcdRequest.Patience"/>
    public TimeSpan Patience { get; init; }

    /// <inheritdoc cref="EtcdRequest.IsWrite"/>
    public bool IsWrite { get; init; }

    /// <inheritdoc cref="EtcdRequest.IsRepeatableWrite"/>
    public bool IsRepeatableWrite { get; init; }
}
