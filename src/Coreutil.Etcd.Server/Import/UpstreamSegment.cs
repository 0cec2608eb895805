using System.Buffers.Binary;
using System.Globalization;
using Coreutil.Etcd.Server.Wal;

namespace Coreutil.Etcd.Server.Import;

/// <summary>The types of the records in upstream etcd's log, with their numbers there.</summary>
internal enum UpstreamRecordType
{
    Metadata = 1,
    Entry = 2,
    State = 3,
    Checksum = 4,
    Snapshot = 5,
}

/// <summary>A file of upstream etcd's log. README.md describes the format.</summary>
/// <param name="FirstIndex">The index of the first entry that this segment can have.</param>
internal sealed record UpstreamSegment(string Path, ulong Sequence, ulong FirstIndex)
{
    private const int LengthSize = sizeof(ulong);
    private const int Sector = 512;
    private const int WouldBlock = 11;

    /// <summary>The segments in their order. Like upstream etcd, it ignores files with other names.</summary>
    public static UpstreamSegment[] In(string directory) =>
        [.. Directory.EnumerateFiles(directory, "*.wal").Select(Named).OfType<UpstreamSegment>().OrderBy(segment => segment.Sequence)];

    /// <summary>Opens the file with shared locks. They fail while upstream etcd has the file.</summary>
    public FileStream OpenLocked()
    {
        FileStream? file = null;
        try
        {
            // FileShare.Read is a flock, which etcd 2.3 uses. Lock is a lock of fcntl, which etcd 3 uses.
            file = new FileStream(Path, FileMode.Open, FileAccess.Read, FileShare.Read);
            file.Lock(0, 1);
            return file;
        }
        catch (IOException failure) when (failure.HResult == WouldBlock)
        {
            file?.Dispose();
            throw new IOException($"a running etcd has locked {Path}: stop it, because later writes would be lost", failure);
        }
    }

    /// <summary>Passes on each record with its offset. Returns the offset of an incomplete last record, or null.</summary>
    /// <param name="crc">The checksum of all earlier records, or 0 for the first segment that is read.</param>
    public int? Read(ref uint crc, Action<UpstreamRecordType, ReadOnlyMemory<byte>, int> onRecord)
    {
        byte[] bytes = File.ReadAllBytes(Path);
        // etcd 3 fills a new segment with zeros. A write that a crash interrupts ends at the border of a sector.
        int used = bytes.AsSpan().LastIndexOfAnyExcept((byte)0) + 1;
        int written = (int)Math.Min(bytes.Length, ((long)used + Sector - 1) / Sector * Sector);
        if (used == 0)
        {
            throw Damage(0, "the file has no records");
        }

        int offset = 0;
        while (offset < used)
        {
            try
            {
                offset += ReadRecord(bytes, offset, ref crc, onRecord);
            }
            catch (InvalidDataException) when (IsIncomplete(bytes.AsMemory(offset..written)))
            {
                return offset;
            }
            catch (InvalidDataException damage)
            {
                throw Damage(offset, damage.Message);
            }
        }

        return null;
    }

    public IOException Damage(int offset, string reason) =>
        new($"{Path} is damaged in the record at byte {offset}: {reason}. Import the data of another member, or a backup");

    /// <summary>Returns the size of the frame.</summary>
    private static int ReadRecord(byte[] bytes, int offset, ref uint crc, Action<UpstreamRecordType, ReadOnlyMemory<byte>, int> onRecord)
    {
        int room = bytes.Length - offset - LengthSize;
        var (length, padding) = room < 0 ? default : SizesOf(bytes.AsSpan(offset));
        if (length == 0 || length + padding > (ulong)room)
        {
            throw new InvalidDataException("its length is wrong");
        }

        var record = ProtoMessage.Parse(bytes.AsMemory(offset + LengthSize, (int)length));
        var type = (UpstreamRecordType)record.Number(1);
        bool startsChain = type == UpstreamRecordType.Checksum && crc == 0;
        crc = startsChain ? (uint)record.Number(2) : Crc32C.Compute(crc, record.Bytes(3).Span);
        if (crc != record.Number(2))
        {
            throw new InvalidDataException("its checksum does not match");
        }

        onRecord(type, record.Bytes(3), offset);
        return LengthSize + (int)(length + padding);
    }

    /// <summary>The record inside a frame tells its length too, so a damaged length does not pass for the end of the log.</summary>
    private static bool IsIncomplete(ReadOnlyMemory<byte> frame)
    {
        if (frame.Length < LengthSize)
        {
            return true;
        }

        var (length, padding) = SizesOf(frame.Span);
        var start = frame[LengthSize..];
        bool isCut = length + padding > (ulong)start.Length;
        return isCut && ProtoMessage.IsStartOf(start[..(int)Math.Min((ulong)start.Length, length)], length);
    }

    private static (ulong Length, ulong Padding) SizesOf(ReadOnlySpan<byte> frame)
    {
        ulong field = BinaryPrimitives.ReadUInt64LittleEndian(frame);
        bool isPadded = field >> 63 == 1;
        return (field & (ulong.MaxValue >> 8), isPadded ? (field >> 56) & 7 : 0);
    }

    private static UpstreamSegment? Named(string path)
    {
        if (System.IO.Path.GetFileNameWithoutExtension(path).Split('-') is not [var first, var second])
        {
            return null;
        }

        return Hex(first) is { } sequence && Hex(second) is { } index ? new(path, sequence, index) : null;

        static ulong? Hex(string text) =>
            ulong.TryParse(text, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong number) ? number : null;
    }
}
