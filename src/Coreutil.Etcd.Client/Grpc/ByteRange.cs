using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Etcd.Client.Grpc;

/// <summary>A range of keys as requests name it. An empty end means the one key, and a zero byte means no end.</summary>
public sealed record ByteRange(ByteString Key, ByteString End)
{
    public static ByteString Zero { get; } = ByteString.CopyFrom(0);

    public static ByteRange All { get; } = new(Zero, Zero);

    public static ByteRange From(ByteString key) => key.IsEmpty ? All : new(key, Zero);

    public static ByteRange WithPrefix(ByteString prefix)
    {
        byte[] end = prefix.Span.TrimEnd(byte.MaxValue).ToArray();
        if (end.Length == 0)
        {
            return From(prefix);
        }

        end[^1]++;
        return new(prefix, ByteString.CopyFrom(end));
    }

    public RangeRequest ToRead() => new() { Key = Key, RangeEnd = End };

    public WatchCreateRequest ToWatch(long firstRevision) => new() { Key = Key, RangeEnd = End, StartRevision = firstRevision };
}
