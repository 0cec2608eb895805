using Google.Protobuf;

namespace Coreutil.Etcd.Server.V3;

/// <summary>The keys from <paramref name="Start"/> on that sort before <paramref name="End"/>, in the order of their bytes.</summary>
/// <param name="End">Null: there is no limit.</param>
internal readonly record struct KeyRange(byte[] Start, byte[]? End)
{
    public static KeyRange All { get; } = new([], null);

    public bool IsEmpty => End is not null && ByteKeys.Compare(Start, End) >= 0;

    public bool IsOneKey => End is [.., 0] && End.AsSpan(..^1).SequenceEqual(Start);

    /// <summary>The longest beginning that all keys of the range share.</summary>
    public byte[] CommonPrefix
    {
        get
        {
            if (End is null)
            {
                return [];
            }

            return EndOfPrefix(Start).AsSpan().SequenceEqual(End) ? Start : Start[..Start.AsSpan().CommonPrefixLength(End)];
        }
    }

    /// <summary>Reads the range of a request. An empty end means the key alone, and a zero byte means no limit.</summary>
    public static KeyRange Of(ByteString key, ByteString end) => end.Span switch
    {
        [] => Only(key.ToBytes()),
        [0] => new(key.ToBytes(), null),
        _ => new(key.ToBytes(), end.ToBytes()),
    };

    public static KeyRange Only(byte[] key) => new(key, [.. key, 0]);

    public static KeyRange WithPrefix(byte[] prefix) => new(prefix, EndOfPrefix(prefix));

    public bool Contains(ReadOnlySpan<byte> key) => ByteKeys.Compare(key, Start) >= 0 && (End is null || ByteKeys.Compare(key, End) < 0);

    public bool Covers(KeyRange other) =>
        ByteKeys.Compare(other.Start, Start) >= 0 && (End is null || (other.End is not null && ByteKeys.Compare(other.End, End) <= 0));

    public bool Overlaps(KeyRange other) => !IsEmpty && !other.IsEmpty && (Contains(other.Start) || other.Contains(Start));

    private static byte[]? EndOfPrefix(byte[] prefix)
    {
        int last = prefix.AsSpan().LastIndexOfAnyExcept(byte.MaxValue);
        return last < 0 ? null : [.. prefix.AsSpan(0, last), (byte)(prefix[last] + 1)];
    }
}
