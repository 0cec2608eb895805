using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Server.V3;

/// <summary>One version of a key, as the v3 API shows it.</summary>
/// <param name="Lease">0 without a lease.</param>
internal sealed record KeyEntry(byte[] Key, byte[] Value, long CreateRevision, long ModRevision, long Version, long Lease)
{
    /// <summary>The approximate memory of an entry, its arrays and its place in the index, without their bytes.</summary>
    public const int Overhead = 140;

    /// <summary>True if the tree of the v2 API has a file for this key. Both then share the array of the value.</summary>
    public bool IsInTree { get; init; }

    public long Bytes => Overhead + Key.Length + Value.Length;

    /// <summary>The memory that the tree does not count already.</summary>
    public long OwnBytes => IsInTree ? Bytes - Value.Length : Bytes;

    public KeyValue ToMessage(bool hasValue = true) => new()
    {
        Key = Key.ToByteString(),
        CreateRevision = CreateRevision,
        ModRevision = ModRevision,
        Version = Version,
        Value = hasValue ? Value.ToByteString() : ByteString.Empty,
        Lease = Lease,
    };
}
