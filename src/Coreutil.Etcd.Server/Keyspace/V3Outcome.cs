using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>The result of a <see cref="V3Command"/>.</summary>
internal sealed record V3Outcome(RpcError? Refusal)
{
    public static V3Outcome Done { get; } = new(Refusal: null);

    /// <summary>The revision of the store after the command.</summary>
    public long Revision { get; init; }

    public TxnAnswer? Answer { get; init; }

    /// <summary>The TTL of the lease that was renewed. 0 if it does not exist.</summary>
    public long TtlSeconds { get; init; }

    /// <summary>The events for the watchers of v2.</summary>
    public IEnumerable<StoreEvent> Events { get; init; } = [];
}
