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
    private const int LeafFlag = 2;

    /// <summary>It ends the walk through a damaged file.</summary>
    private const int MostLevels = 32;

    private readonly long _length = RandomAccess.GetLength(file);
    private int _pageSize = 512;

    /// <summary>An intact file has each page in one place, so a walk that reads more than this goes in a circle.</summary>
    private long _unreadBytes = RandomAccess.GetLength(file) + 512;

    /// <summary>Likewise for elements that share their bytes. Those of a small bucket count twice.</summary>
    private long _unvisitedBytes = 2 * RandomAccess.GetLength(file);

    public delegate void EntryVisitor(string bucket, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);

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
            database.VisitBucket(bucket, (key, value) =>
            {
                hash = Crc32C.Compute(Crc32C.Compute(hash, key), value);
                revision = hasRevisions ? BinaryPrimitives.ReadInt64BigEndian(key) : revision;
                count++;
            });
        });
        long length = RandomAccess.GetLength(file);
        return isIntact ? new(hash, revision, count, length - (length % database._pageSize)) : null;
    }

    /// <summary>Visits the entries of all buckets. Returns the names of the buckets, or null at the first damage.</summary>
    /// <param name="visit">It reports damage by an <see cref="InvalidDataException"/>.</param>
    public static HashSet<string>? ReadBuckets(SafeFileHandle file, EntryVisitor visit)
    {
        var database = new BoltFile(file);
        var names = new HashSet<string>(StringComparer.Ordinal);
        bool isIntact = database.TryVisitBuckets((name, bucket) =>
        {
            string text = Encoding.UTF8.GetString(name);
            names.Add(text);
            database.VisitBucket(bucket, (key, value) => visit(text, key, value));
        });
        return isIntact ? names : null;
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
        if (!IsIntactMeta(first) || _pageSize is < 512 or > 1 << 16)
        {
            throw new InvalidDataException();
        }

        // The other root would be an older state, without writes that were acknowledged.
        byte[] second = ReadPage(1);
        if (!IsIntactMeta(second))
        {
            throw new InvalidDataException();
        }

        return Int64(Int64(second, 64) > Int64(first, 64) ? second : first, 32);
    }

    /// <summary>The checksum is FNV-1a over the fields before it.</summary>
    private static bool IsIntactMeta(ReadOnlySpan<byte> page)
    {
        const int ChecksumOffset = 72;
        ulong hash = 14695981039346656037;
        foreach (byte next in page[HeaderSize..ChecksumOffset])
        {
            hash = (hash ^ next) * 1099511628211;
        }

        return (uint)Int32(page, HeaderSize) == Magic && (ulong)Int64(page, ChecksumOffset) == hash;
    }

    private void VisitBucket(ReadOnlySpan<byte> bucket, Visitor visit)
    {
        long root = Int64(bucket, 0);
        Visit(root == 0 ? bucket[HeaderSize..] : ReadPage(root), level: 0, visit);
    }

    private void Visit(ReadOnlySpan<byte> page, int level, Visitor visit)
    {
        if (level > MostLevels || page.Length < HeaderSize || page[8] is not (BranchFlag or LeafFlag))
        {
            throw new InvalidDataException();
        }

        for (int place = 0; place < CountOf(page); place++)
        {
            var element = page[(HeaderSize + (place * ElementSize))..];
            if (page[8] == BranchFlag)
            {
                Visit(ReadPage(Int64(element, 8)), level + 1, visit);
                continue;
            }

            var key = element.Slice(Int32(element, 4), Int32(element, 8));
            var value = element.Slice(Int32(element, 4) + key.Length, Int32(element, 12));
            _unvisitedBytes -= ElementSize + key.Length + value.Length;
            ArgumentOutOfRangeException.ThrowIfNegative(_unvisitedBytes);
            visit(key, value);
        }
    }

    /// <summary>A page, with the following pages that continue it.</summary>
    private byte[] ReadPage(long number)
    {
        byte[] page = Read(number, 1);
        int further = Int32(page, 12);
        long bytes = (1L + further) * _pageSize;
        _unreadBytes -= bytes;
        if (Int64(page, 0) != number || further < 0 || _unreadBytes < 0 || bytes > Array.MaxLength)
        {
            throw new InvalidDataException();
        }

        return further == 0 ? page : Read(number, 1 + further);
    }

    private byte[] Read(long number, int count)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan((ulong)number, (ulong)(_length / _pageSize));
        byte[] pages = new byte[count * _pageSize];
        return RandomAccess.Read(file, pages, number * _pageSize) == pages.Length ? pages : throw new InvalidDataException();
    }

    private static int CountOf(ReadOnlySpan<byte> page) => BinaryPrimitives.ReadUInt16LittleEndian(page[10..]);

    private static int Int32(ReadOnlySpan<byte> bytes, int offset) => BinaryPrimitives.ReadInt32LittleEndian(bytes[offset..]);

    private static long Int64(ReadOnlySpan<byte> bytes, int offset) => BinaryPrimitives.ReadInt64LittleEndian(bytes[offset..]);
}
