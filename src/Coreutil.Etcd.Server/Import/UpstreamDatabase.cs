using System.Buffers.Binary;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;
using Google.Protobuf;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Etcd.Server.Import;

/// <summary>The newest state of each key in a database of etcd 3, with the leases and the accounts. README.md has the format.</summary>
internal sealed class UpstreamDatabase
{
    private const int RevisionBytes = 17;

    /// <summary>Each part has a history of its own until it ends, which bounds the memory.</summary>
    private const int KeysOfPart = 10_000;

    private readonly Dictionary<ByteString, KeyValue> _keys = [];
    private readonly Dictionary<long, LeaseTimeToLiveResponse> _leases = [];
    private (long Main, long Sub) _lastChange;
    private long _compacted;

    public UpstreamAccounts Accounts { get; } = new();

    /// <summary>A compaction may have removed the last change, if that was a delete. An empty store has the revision 1.</summary>
    private long Revision => Math.Max(1, Math.Max(_lastChange.Main, _compacted));

    /// <summary>Returns null if the file is damaged, or belongs to another program that uses bbolt.</summary>
    public static UpstreamDatabase? Read(SafeFileHandle file)
    {
        var database = new UpstreamDatabase();
        var buckets = BoltFile.ReadBuckets(file, database.Add);
        bool isIntact = buckets is not null && buckets.IsSupersetOf(["key", "meta"]) && database.Accounts.IsComplete;
        return isIntact && StoreImport.IsValid(database.Revision, database._leases.Values, database._keys.Values) ? database : null;
    }

    /// <summary>The result depends on nothing but the file and the secret, so that all members get the same store.</summary>
    /// <exception cref="IOException">This etcd cannot hold one of the keys.</exception>
    public StoreView ToView(string tokenSecret)
    {
        var store = new KeyStore(V3Records.WithSecret(StoreView.Empty, tokenSecret) with { Auth = Accounts.ToTree() });
        store.Apply(new V3Command.Enable(), Lease.Unstarted);
        store.Apply(new V3Command.Import(new() { Leases = { _leases.Values.OrderBy(lease => lease.ID) } }), Lease.Unstarted);

        // Upstream also keeps a key whose lease is missing.
        foreach (var key in _keys.Values.Where(key => !_leases.ContainsKey(key.Lease)))
        {
            key.Lease = 0;
        }

        foreach (var part in _keys.Values.OrderBy(key => key.Key.ToBytes(), ByteKeys.Comparer).Chunk(KeysOfPart))
        {
            if (store.Apply(new V3Command.Import(new() { Kvs = { part } }), Lease.Unstarted).Refusal is { } refusal)
            {
                throw new IOException($"{refusal.Message}: delete those keys in upstream etcd, and save it again");
            }
        }

        return store.View with { V3 = store.View.V3! with { Revision = Revision } };
    }

    private static long NumberAt(ReadOnlySpan<byte> revision, int offset) => BinaryPrimitives.ReadInt64BigEndian(revision[offset..]);

    private void Add(string bucket, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        switch (bucket)
        {
            case "key":
                AddChange(key, ProtoMessage.Parse(value.ToArray()));
                break;
            case "lease":
                AddLease(ProtoMessage.Parse(value.ToArray()));
                break;
            case "meta":
                _compacted = key.EndsWith("CompactRev"u8) ? Math.Max(_compacted, NumberAt(value, 0)) : _compacted;
                break;
            default:
                Accounts.Add(bucket, key, value);
                break;
        }
    }

    /// <summary>The changes come in the order of their revisions, so the last one of a key counts.</summary>
    private void AddChange(ReadOnlySpan<byte> revision, ProtoMessage entry)
    {
        var change = (Main: NumberAt(revision, 0), Sub: NumberAt(revision, 9));
        if (change.CompareTo(_lastChange) <= 0)
        {
            throw new InvalidDataException();
        }

        _lastChange = change;
        var key = UnsafeByteOperations.UnsafeWrap(entry.Bytes(1));
        _keys.Remove(key);
        if (revision[RevisionBytes..].SequenceEqual("t"u8))
        {
            return;
        }

        _keys[key] = new()
        {
            Key = key,
            CreateRevision = (long)entry.Number(2),
            ModRevision = (long)entry.Number(3),
            Version = (long)entry.Number(4),
            Value = UnsafeByteOperations.UnsafeWrap(entry.Bytes(5)),
            Lease = (long)entry.Number(6),
        };
    }

    private void AddLease(ProtoMessage lease)
    {
        var (id, ttl) = ((long)lease.Number(1), (long)lease.Number(2));
        _leases[id] = new() { ID = id, TTL = ttl, GrantedTTL = ttl };
    }
}
