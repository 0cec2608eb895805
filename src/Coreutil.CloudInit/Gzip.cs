using System.Buffers;
using System.Buffers.Binary;
using System.IO.Compression;

namespace Coreutil.CloudInit;

/// <summary>Data in the format of gzip that is known to be whole. Its length is known before it takes any memory.</summary>
internal sealed class Gzip
{
    private const string Damaged = "the gzip data is cut off or damaged: pack and copy it again";
    private const int HeaderAndChecksum = 14;

    private static readonly byte[] _packedEndMark = Pack(EndMark);

    private readonly byte[] _packed;

    private Gzip(byte[] packed, int length) => (_packed, Length) = (packed, length);

    public int Length { get; }

    private static ReadOnlySpan<byte> EndMark => "the data before this mark was read to its end"u8;

    /// <summary>Returns null if the unpacked data is longer than the limit.</summary>
    /// <exception cref="InvalidDataException">The data is cut off or damaged.</exception>
    public static Gzip? Check(byte[] packed, int limit)
    {
        // GZipStream takes the end of its input for the end of the data. It goes on with a further member only after it has verified the
        // checksum of the one before, so an added member shows that the data is whole.
        using var marked = new JoinedStream(packed, _packedEndMark);
        var (length, hasMark) = Measure(marked, limit + EndMark.Length);
        int ownLength = hasMark ? length - EndMark.Length : length;
        if (ownLength > limit)
        {
            return null;
        }

        return hasMark || IsPadded(packed, length) ? new(packed, ownLength) : throw new InvalidDataException(Damaged);
    }

    public byte[] Unpack()
    {
        byte[] content = new byte[Length];
        using var unpacking = new GZipStream(new MemoryStream(_packed), CompressionMode.Decompress);
        unpacking.ReadExactly(content);
        return content;
    }

    /// <summary>Stops soon after the limit.</summary>
    private static (int Length, bool HasMark) Measure(Stream packed, int limit)
    {
        using var unpacking = new GZipStream(packed, CompressionMode.Decompress);
        byte[] buffer = ArrayPool<byte>.Shared.Rent(64 << 10);

        // The start of the buffer keeps the last bytes so far.
        var last = buffer.AsSpan(0, EndMark.Length);
        last.Clear();
        int length = 0;
        try
        {
            while (length <= limit && unpacking.Read(buffer.AsSpan(last.Length)) is > 0 and int count)
            {
                length += count;
                buffer.AsSpan(count, last.Length).CopyTo(last);
            }

            return (length, last.SequenceEqual(EndMark));
        }
        catch (InvalidDataException damaged)
        {
            throw new InvalidDataException(Damaged, damaged);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>True if only zeros or a newline follow the last field of a member, the length of its data (RFC 1952 §2.3).</summary>
    private static bool IsPadded(ReadOnlySpan<byte> packed, int length)
    {
        Span<byte> field = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32LittleEndian(field, length);
        int start = packed.LastIndexOf(field);
        return start > HeaderAndChecksum && packed[(start + field.Length)..] is [_, ..] rest && !rest.ContainsAnyExcept("\0\r\n"u8);
    }

    private static byte[] Pack(ReadOnlySpan<byte> content)
    {
        using var packed = new MemoryStream();
        using (var packing = new GZipStream(packed, CompressionLevel.NoCompression))
        {
            packing.Write(content);
        }

        return packed.ToArray();
    }

    /// <summary>Reads two arrays in turn, so that the large one is not copied.</summary>
    private sealed class JoinedStream(byte[] first, byte[] second) : MemoryStream(first)
    {
        private int _secondPosition;

        public override int Read(byte[] buffer, int offset, int count)
        {
            int fromFirst = base.Read(buffer, offset, count);
            int fromSecond = Math.Min(count - fromFirst, second.Length - _secondPosition);
            second.AsSpan(_secondPosition, fromSecond).CopyTo(buffer.AsSpan(offset + fromFirst));
            _secondPosition += fromSecond;
            return fromFirst + fromSecond;
        }
    }
}
