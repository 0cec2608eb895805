using System.Buffers.Binary;
using System.Text;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.Wal;

/// <summary>
/// Writes the fields of commands, events and snapshots. Numbers are little-endian. A count takes one byte for each seven bits. A text follows its length.
/// </summary>
internal static class FieldWriter
{
    public static void WriteByte(this RentedBuffer output, byte value) => output.Append(1)[0] = value;

    public static void WriteNumber(this RentedBuffer output, ulong value) => BinaryPrimitives.WriteUInt64LittleEndian(output.Append(sizeof(ulong)), value);

    public static void WriteNumber(this RentedBuffer output, long value) => output.WriteNumber((ulong)value);

    /// <summary>Writes UTC ticks, or 0 for null.</summary>
    public static void WriteTime(this RentedBuffer output, DateTimeOffset? time) => output.WriteNumber(time?.UtcTicks ?? 0);

    public static void WriteCount(this RentedBuffer output, int count)
    {
        for (; count > 0x7F; count >>= 7)
        {
            output.WriteByte((byte)(count | 0x80));
        }

        output.WriteByte((byte)count);
    }

    public static void WriteBytes(this RentedBuffer output, ReadOnlySpan<byte> bytes)
    {
        output.WriteCount(bytes.Length);
        bytes.CopyTo(output.Append(bytes.Length));
    }

    public static void WriteText(this RentedBuffer output, string text)
    {
        if (!Ascii.IsValid(text))
        {
            output.WriteBytes(RawText.Encode(text));
            return;
        }

        output.WriteCount(text.Length);
        Ascii.FromUtf16(text, output.Append(text.Length), out _);
    }
}

/// <summary>Reads the fields that <see cref="FieldWriter"/> wrote.</summary>
/// <param name="start">The first bytes.</param>
/// <param name="file">The bytes after them, or null. They are read in parts.</param>
internal ref struct FieldReader(ReadOnlySpan<byte> start, Stream? file = null)
{
    private const int PartSize = 64 << 10;
    private ReadOnlySpan<byte> _rest = start;

    public byte Byte() => Take(1)[0];

    public ulong Number() => BinaryPrimitives.ReadUInt64LittleEndian(Take(sizeof(ulong)));

    public DateTimeOffset? Time() => (long)Number() is > 0 and var ticks ? new DateTimeOffset(ticks, TimeSpan.Zero) : null;

    public int Count()
    {
        long count = 0;
        for (int shift = 0; shift < 32; shift += 7)
        {
            byte part = Byte();
            count |= (part & 0x7FL) << shift;
            if (part <= 0x7F && count <= int.MaxValue)
            {
                return (int)count;
            }
        }

        throw new InvalidDataException("a count has more than 31 bits");
    }

    public ByteText Bytes() => new(Take(Count()).ToArray());

    public string Text() => RawText.Decode(Take(Count()));

    private ReadOnlySpan<byte> Take(int count)
    {
        if (count > _rest.Length)
        {
            ReadPart(count);
        }

        var taken = _rest[..count];
        _rest = _rest[count..];
        return taken;
    }

    private void ReadPart(int count)
    {
        long left = _rest.Length + (file is null ? 0 : file.Length - file.Position);
        if (count > left)
        {
            throw new InvalidDataException($"a field has {count} bytes, but only {left} bytes follow");
        }

        byte[] part = new byte[Math.Clamp(PartSize, count, left)];
        _rest.CopyTo(part);
        file!.ReadExactly(part.AsSpan(_rest.Length));
        _rest = part;
    }
}
