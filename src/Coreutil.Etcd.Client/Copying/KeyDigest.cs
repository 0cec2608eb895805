using System.Buffers.Binary;
using System.Security.Cryptography;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.Copying;

/// <summary>The checksums of a store's keys. Each lease has its own, because its keys may end before the comparison.</summary>
/// <param name="hasRevisions">The revisions and versions of the keys count too.</param>
internal sealed class KeyDigest(bool hasRevisions)
{
    private readonly Dictionary<long, long> _byLease = [];

    public long Count { get; private set; }

    public void Add(KeyValue key)
    {
        var compared = hasRevisions ? key : new() { Key = key.Key, Value = key.Value };
        long hash = BinaryPrimitives.ReadInt64LittleEndian(SHA256.HashData(compared.ToByteArray()));
        _byLease[key.Lease] = _byLease.GetValueOrDefault(key.Lease) ^ hash;
        Count++;
    }

    /// <summary>True if the copy has the same keys, except those of leases that have ended.</summary>
    public bool Matches(KeyDigest copy, HashSet<long> liveLeases)
    {
        var awaited = _byLease.Keys.Where(lease => lease == 0 || liveLeases.Contains(lease));
        return awaited.Concat(copy._byLease.Keys).All(lease => _byLease.GetValueOrDefault(lease) == copy._byLease.GetValueOrDefault(lease));
    }
}
