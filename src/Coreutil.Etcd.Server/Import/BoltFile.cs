using System.Buffers.Binary;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Etcd.Server.Import;

/// <summary>Looks into the database of etcd 3 just far enough to tell which buckets have content. README.md describes the format.</summary>
internal sealed class BoltFile(SafeFileHandle file)
{
    private const uint Magic = 0xED0CDAED;
    private const int HeaderSize = 16;
    private const int ElementSize = 16;
    private const int BranchFlag = 1;

    /// <summary>etcd has about a dozen buckets, so their tree is small. The limits end the walk through a damaged file.</summary>
    private const int MostPages = 64;

    private readonly HashSet<string> _filled = new(StringComparer.Ordinal);
    private int _pageSize = 512;
    private int _pagesRead;

    /// <summary>The names of the buckets that are not empty. Null if the file is no intact database.</summary>
    public static HashSet<string>? FilledBuckets(string path)
    {
        using var file = File.OpenHandle(path);
        var database = new BoltFile(file);
        try
        {
            database.Visit(database.FindRoot());
            return database._filled;
        }
        catch (Exception damage) when (damage is InvalidDataException or ArgumentOutOfRangeException)
        {
            return null;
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

    private void Visit(long number)
    {
        byte[] page = ReadPage(number);
        for (int place = 0; place < CountOf(page); place++)
        {
            var element = page.AsSpan(HeaderSize + (place * ElementSize));
            if ((page[8] & BranchFlag) != 0)
            {
                Visit(Int64(element, 8));
                continue;
            }

            var name = element.Slice(Int32(element, 4), Int32(element, 8));
            var bucket = element.Slice(Int32(element, 4) + name.Length, Int32(element, 12));
            // A small bucket has no root page. Its only page follows its header.
            long root = Int64(bucket, 0);
            if (root != 0 || CountOf(bucket[HeaderSize..]) > 0)
            {
                _filled.Add(Encoding.UTF8.GetString(name));
            }
        }
    }

    /// <summary>A page, with the following pages that continue it.</summary>
    private byte[] ReadPage(long number)
    {
        byte[] page = Read(number, 1);
        int further = Int32(page, 12);
        if (++_pagesRead > MostPages || further is < 0 or > MostPages)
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
