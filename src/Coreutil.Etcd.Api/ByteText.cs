using Coreutil.Core.Go;

namespace Coreutil.Etcd.Api;

/// <summary>
/// A value as the bytes that a client sent. UTF-8 usually takes half the memory of a string. <see cref="RawText"/> converts the bytes to a string.
/// </summary>
public readonly struct ByteText(byte[] bytes) : IEquatable<ByteText>
{
    private readonly byte[]? _bytes = bytes;

    public int Length => _bytes?.Length ?? 0;

    public ReadOnlySpan<byte> Span => _bytes;

    /// <summary>The bytes without a copy. The caller must not change them.</summary>
    public byte[] Array => _bytes ?? [];

    public static implicit operator ByteText(string text) => new(text.Length == 0 ? [] : RawText.Encode(text));

    public static bool operator ==(ByteText left, ByteText right) => left.Equals(right);

    public static bool operator !=(ByteText left, ByteText right) => !left.Equals(right);

    public bool Equals(ByteText other) => Span.SequenceEqual(other.Span);

    public override bool Equals(object? obj) => obj is ByteText other && Equals(other);

    public override int GetHashCode()
    {
        var hash = default(HashCode);
        hash.AddBytes(Span);
        return hash.ToHashCode();
    }

    public override string ToString() => RawText.Decode(Span);
}
