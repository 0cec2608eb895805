using System.Buffers.Binary;
using System.IO.Compression;

namespace Coreutil.CloudInit;

/// <summary>
/// Data in the format of gzip that is known to be whole. Its length is known before it takes any memory. The runtime refuses cut data,
/// because Directory.Build.props sets <c>UseStrictValidation</c>.
/// </summary>
internal sealed class Gzip
{
    private const string Damaged = "the gzip data is cut off or damaged: pack and copy it again";

    private readonly byte[] _packed;

    private Gzip(byte[] packed, int length) => (_packed, Length) = (packed, length);

    public int Length { get; }

    /// <summary>Returns null if the unpacked data is longer than the limit.</summary>
    /// <exception cref="InvalidDataException">The data is cut off or damaged.</exception>
    public static Gzip? Check(byte[] packed, int limit)
    {
        int length = Measure(packed, limit);
        if (length > limit)
        {
            return null;
        }

        // GZipStream ignores what follows the data, so settings that were appended to it would be lost.
        bool isAllRead = EndsWithLength(packed, length) || EndsWithLength(packed.AsSpan().TrimEnd("\r\n"u8), length);
        return isAllRead ? new(packed, length) : throw new InvalidDataException(Damaged);
    }

    public byte[] Unpack()
    {
        byte[] content = new byte[Length];
        using var unpacking = new GZipStream(new MemoryStream(_packed), CompressionMode.Decompress);
        unpacking.ReadExactly(content);
        return content;
    }

    /// <summary>Stops soon after the limit.</summary>
    private static int Measure(byte[] packed, int limit)
    {
        using var unpacking = new GZipStream(new MemoryStream(packed), CompressionMode.Decompress);
        Span<byte> buffer = stackalloc byte[16 << 10];
        int length = 0;
        try
        {
            while (length <= limit && unpacking.Read(buffer) is > 0 and int count)
            {
                length += count;
            }

            return length;
        }
        catch (InvalidDataException damaged)
        {
            throw new InvalidDataException(Damaged, damaged);
        }
    }

    /// <summary>The last field is the length of the last member (RFC 1952 §2.3). Zeros after it only make that number smaller.</summary>
    private static bool EndsWithLength(ReadOnlySpan<byte> packed, int length) =>
        packed.IsEmpty || (packed.Length >= sizeof(uint) && BinaryPrimitives.ReadUInt32LittleEndian(packed[^sizeof(uint)..]) <= length);
}
