using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Api.V3;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>Applies a part of the copy of another store. It replaces no key and no lease.</summary>
internal static class StoreImport
{
    /// <summary>It leaves the counters room for ever.</summary>
    private const long HighestRevision = long.MaxValue / 2;

    private static readonly RpcError _keyExists = V3Errors.Of(RpcCode.FailedPrecondition, "an imported key exists already");

    /// <summary>False if no store can have this content.</summary>
    public static bool IsValid(long revision, IEnumerable<LeaseTimeToLiveResponse> leases, IEnumerable<KeyValue> keys) =>
        revision <= HighestRevision && leases.All(IsValid) && keys.All(key => IsValid(key, revision));

    public static V3Outcome Apply(StoreEdit edit, ImportRequest request, DateTimeOffset now)
    {
        if (Refuse(edit, request) is { } refusal)
        {
            return new(refusal);
        }

        foreach (var lease in request.Leases)
        {
            edit.Leases = edit.Leases.With(new(lease.ID, lease.GrantedTTL, now.AddSeconds(lease.TTL)));
        }

        // A lease of an earlier part may have ended since.
        foreach (var key in request.Kvs.Where(key => key.Lease == 0 || edit.Leases.Find(key.Lease) is not null))
        {
            edit.Import(key);
        }

        edit.SkipPast(request.Revision);
        return V3Outcome.Done;
    }

    private static bool IsValid(KeyValue key, long revision) =>
        key is { Key.IsEmpty: false, CreateRevision: > 0, Version: > 0 and <= HighestRevision }
        && key.CreateRevision <= key.ModRevision
        && key.ModRevision <= revision;

    private static bool IsValid(LeaseTimeToLiveResponse lease) =>
        lease is { ID: not 0, TTL: > 0, GrantedTTL: <= LeaseService.LongestTtlSeconds } && lease.TTL <= lease.GrantedTTL;

    private static RpcError? Refuse(StoreEdit edit, ImportRequest request)
    {
        if (request.Leases.Any(lease => edit.Leases.Find(lease.ID) is not null))
        {
            return V3Errors.LeaseExists;
        }

        return request.Kvs
            .Select(key => edit.Keys.Find(key.Key.Span) is null ? edit.RefusePut(key.Key.ToBytes()) : _keyExists)
            .FirstOrDefault(refusal => refusal is not null);
    }
}
