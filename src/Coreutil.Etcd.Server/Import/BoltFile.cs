using System.Buffers.Binary;
using System.Text;
using Coreutil.Etcd.Server.Wal;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Etcd.Server.Import;

/// <summary>Walks through the buckets in the database of etcd 3. README.md describes the format.</summary>
internal sealed class BoltFile(SafeFileHandle file)
{
    private const uint Magic = 0xED0CDAED;
    private const int HeaderSize = 16;
    private const int ElementSize = 16;
    private const int BranchFlag = 1;

    /// <summary>It ends the walk through a damaged file.</summary>
    private const int MostLevels = 32;

    private int _pageSize = 512;

    /// <summary>An intact file has each page in one place, so a walk that reads more than this goes in a circle.</summary>
    private long _unreadBytes = RandomAccess.GetLength(file) + 512;

    private delegate void Visitor(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);

    /// <summary>The names of the buckets that are not empty. Null if the file is no intact database.</summary>
    public static HashSet<string>? FilledBuckets(string path)
    {
        using var file = File.OpenHandle(path);
        var filled = new HashSet<string>(StringComparer.Ordinal);
        bool isIntact = new BoltFile(file).TryVisitBuckets((name, bucket) =>
        {
            // A small bucket has no root page. Its only page follows its header.
            if (Int64(bucket, 0) != 0 || CountOf(bucket[HeaderSize..]) > 0)
            {
                filled.Add(Encoding.UTF8.GetString(name));
            }
        });
        return isIntact ? filled : null;
    }

    /// <summary>The figures of upstream's <c>snapshot status</c>, which counts the entries of all buckets. Null after damage.</summary>
    public static SnapshotStatus? StatusOf(SafeFileHandle file)
    {
        var database = new BoltFile(file);
        var (hash, revision, count) = (0u, 0L, 0L);
        bool isIntact = database.TryVisitBuckets((name, bucket) =>
        {
            hash = Crc32C.Compute(hash, name);
            bool hasRevisions = name.SequenceEqual("key"u8);
            long root = Int64(bucket, 0);
            database.Visit(root == 0 ? bucket[HeaderSize..] : database.ReadPage(root), level: 0, (key, value) =>
            {
                hash = Crc32C.Compute(Crc32C.Compute(hash, key), value);
                revision = hasRevisions ? BinaryPrimitives.ReadInt64BigEndian(key) : revision;
                count++;
            });
        });
        long length = RandomAccess.GetLength(file);
        return isIntact ? new(hash, revision, count, length - (length % database._pageSize)) : null;
    }

    private bool TryVisitBuckets(Visitor visit)
    {
        try
        {
            Visit(ReadPage(FindRoot()), level: 0, visit);
            return true;
        }
        catch (Exception damage) when (damage is InvalidDataException or ArgumentOutOfRangeException)
        {
            return false;
        }
    }

    /// <summary>The first two pages each name a root. The one with the later transaction counts.</summary>
    private long FindRoot()
    {
        byte[] first = ReadPage(0);
        _pageSize = Int32(first, 24);
        if ((uint)Int32(first, 16) != Magic || _pageSize is < 512 or > 1 << 16)
        {
            throw new InvalidDataException();
        }

        byte[] second = ReadPage(1);
        return Int64(Int64(second, 64) > Int64(first, 64) ? second : first, 32);
    }

    private void Visit(ReadOnlySpan<byte> page, int level, Visitor visit)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(level, MostLevels);
        for (int place = 0; place < CountOf(page); place++)
        {
            var element = page[(HeaderSize + (place * ElementSize))..];
            if ((page[8] & BranchFlag) != 0)
            {
                Visit(ReadPage(Int64(element, 8)), level + 1, visit);
                continue;
            }

            var key = element.Slice(Int32(element, 4), Int32(element, 8));
            visit(key, element.Slice(Int32(element, 4) + key.Length, Int32(element, 12)));
        }
    }

    /// <summary>A page, with the following pages that continue it.</summary>
    private byte[] ReadPage(long number)
    {
        byte[] page = Read(number, 1);
        int further = Int32(page, 12);
        long bytes = (1L + further) * _pageSize;
        _unreadBytes -= bytes;
        if (further < 0 || _unreadBytes < 0 || bytes > Array.MaxLength)
        {
            throw new InvalidDataException();
        }

        return further == 0 ? page : Read(number, 1 + further);
    }

    private byte[] Read(long number, int count)
    {
        byte[] pages = new byte[count * _pageSize];
        return RandomAccess.Read(file, pages, number * _pageSize) == pages.Length ? pages : throw new InvalidDataException();
    }

    private static int CountOf(ReadOnlySpan<byte> page) => BinaryPrimitives.ReadUInt16LittleEndian(page[10..]);

    private static int Int32(ReadOnlySpan<byte> bytes, int offset) => BinaryPrimitives.ReadInt32LittleEndian(bytes[offset..]);

    private static long Int64(ReadOnlySpan<byte> bytes, int offset) => BinaryPrimitives.ReadInt64LittleEndian(bytes[offset..]);
}
