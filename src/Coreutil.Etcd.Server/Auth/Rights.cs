using System.Collections.Immutable;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>A protected key, with the keys below it and the files above it that would be in its way.</summary>
internal sealed record GuardedKeys(RangeSet Ranges, RpcError Refusal);

/// <summary>What a client of the v3 API may do. Each method throws an <see cref="RpcException"/> if the client may not.</summary>
/// <param name="Denial">The error for all that the ranges do not allow.</param>
internal sealed record Rights(RangeSet Read, RangeSet Write, RpcError Denial)
{
    public static Rights Root { get; } = new(RangeSet.All, RangeSet.All, V3Errors.PermissionDenied)
    {
        MayCompact = true,
        MayInspect = true,
        MayAdminister = true,
    };

    /// <summary>Null for a client that has not logged in.</summary>
    public AuthUser? User { get; init; }

    /// <summary>The keys that the client may not change, even if <see cref="Write"/> has them.</summary>
    public ImmutableArray<GuardedKeys> Guarded { get; init; } = [];

    /// <summary>Null for an administrator, and for a client that has logged in.</summary>
    public KeyLimits? Limits { get; init; }

    public bool MayCompact { get; init; }

    /// <summary>The client may list users and roles.</summary>
    public bool MayInspect { get; init; }

    /// <summary>The client may change members, users and roles, and take a snapshot.</summary>
    public bool MayAdminister { get; init; }

    public bool MayWriteAll => Guarded.IsEmpty && Limits is null && Write.Covers(KeyRange.All);

    public static RpcError DenialFor(string reason) => V3Errors.Of(RpcCode.PermissionDenied, $"permission denied: {reason}");

    public void Demand(bool isAllowed) => RpcException.ThrowIfRefused(isAllowed ? null : Denial);

    public void DemandAdministration() => Demand(MayAdminister);

    public void DemandRead(KeyRange range)
    {
        Demand(Read.Covers(range));
        Forbid(Limits?.RefuseRead(range));
    }

    public void DemandRead(Lease lease)
    {
        Demand(Read.CountOf(lease.Keys) == lease.Keys.Count);
        Forbid(Limits?.RefuseRead(lease));
    }

    public void DemandWrite(KeyRange range)
    {
        Demand(Write.Covers(range));
        RpcException.ThrowIfRefused(Guarded.FirstOrDefault(guarded => guarded.Ranges.Overlaps(range))?.Refusal);
        Forbid(Limits?.RefuseWrite(range));
    }

    /// <summary>Whoever ends, renews or joins a lease decides how long all its keys live.</summary>
    public void DemandWrite(Lease? lease)
    {
        if (lease is not null)
        {
            Demand(Write.CountOf(lease.Keys) == lease.Keys.Count);
            RpcException.ThrowIfRefused(Guarded.FirstOrDefault(guarded => guarded.Ranges.CountOf(lease.Keys) > 0)?.Refusal);
            Forbid(Limits?.RefuseWrite(lease));
        }
    }

    /// <summary>Checks both branches and all nested transactions, because the branch is chosen only when the log is applied.</summary>
    public void Demand(TxnRequest request, LeaseTable leases)
    {
        foreach (var compare in request.Compare)
        {
            DemandRead(KeyRange.Of(compare.Key, compare.RangeEnd));
        }

        foreach (var operation in request.Success.Concat(request.Failure))
        {
            Demand(operation, leases);
        }
    }

    private static void Forbid(string? reason) => RpcException.ThrowIfRefused(reason is null ? null : DenialFor(reason));

    private void Demand(RequestOp operation, LeaseTable leases)
    {
        switch (operation)
        {
            case { RequestRange: { } range }:
                DemandRead(KeyRange.Of(range.Key, range.RangeEnd));
                break;
            case { RequestPut: { } put }:
                DemandChange(KeyRange.Only(put.Key.ToBytes()), put.PrevKv);
                DemandWrite(leases.Find(put.Lease));
                break;
            case { RequestDeleteRange: { } delete }:
                DemandChange(KeyRange.Of(delete.Key, delete.RangeEnd), delete.PrevKv);
                break;
            default:
                Demand(operation.RequestTxn, leases);
                break;
        }
    }

    private void DemandChange(KeyRange range, bool showsValues)
    {
        DemandWrite(range);
        Demand(!showsValues || Read.Covers(range));
    }
}
