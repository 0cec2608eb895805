using System.Text;
using static Coreutil.Fleet.Fetching.TarHeaders;

namespace Coreutil.Fleet.Fetching;

/// <summary>Gives a file with holes its regions and its true length ("Storing Sparse Files" in the manual of GNU tar).</summary>
internal static class SparseMaps
{
    private const int NumberBytes = 12;

    // The byte after a map tells whether another block follows.
    private static readonly Range _firstMap = 386..482;
    private static readonly Range _furtherMap = ..504;
    private static readonly Range _length = 483..495;

    public static TreeFile ReadGnu(TreeFile stored, byte[] header, Stream tar)
    {
        var numbers = new List<long>();
        var (block, map) = (header, _firstMap);
        while (true)
        {
            numbers.AddRange(block[map].Chunk(NumberBytes).TakeWhile(field => field[0] != 0).Select(field => NumberOf(field)));
            if (block[map.End] == 0)
            {
                return WithMap(stored, NumberOf(header.AsSpan(_length)), numbers);
            }

            (block, map) = (ReadBlock(tar), _furtherMap);
        }
    }

    /// <summary>Returns a file without holes as it is.</summary>
    public static TreeFile ReadPax(TreeFile stored, ILookup<string, string> records, Stream tar)
    {
        if (!records.Any(record => record.Key.StartsWith("GNU.sparse.", StringComparison.Ordinal)))
        {
            return stored;
        }

        long length = DecimalOf(records["GNU.sparse.size"].Concat(records["GNU.sparse.realsize"]).LastOrDefault(""));
        if (records["GNU.sparse.major"].Contains("1"))
        {
            return ReadFromContent(stored, length, tar);
        }

        var pairs = records["GNU.sparse.offset"].Zip(records["GNU.sparse.numbytes"], (offset, bytes) => $"{offset},{bytes}");
        string map = records["GNU.sparse.map"].LastOrDefault() ?? string.Join(',', pairs);
        return WithMap(stored, length, [.. map.Split(',').Select(DecimalOf)]);
    }

    /// <summary>The first blocks of the content have the count of the regions and then the map, with one number on each line.</summary>
    private static TreeFile ReadFromContent(TreeFile stored, long length, Stream tar)
    {
        var numbers = new List<long>();
        string unfinished = "";
        while (numbers.Count == 0 || (numbers.Count - 1) / 2 < numbers[0])
        {
            string[] lines = (unfinished + Encoding.ASCII.GetString(ReadBlock(tar))).Split('\n');
            numbers.AddRange(lines[..^1].Select(DecimalOf));
            unfinished = lines.Length > 1 ? lines[^1] : throw WrongMap();
            stored = stored with { Length = stored.Length - BlockBytes };
        }

        return WithMap(stored, length, numbers[1..]);
    }

    /// <param name="numbers">The offset and the length of each region.</param>
    private static TreeFile WithMap(TreeFile stored, long length, List<long> numbers)
    {
        var regions = new List<(long Offset, long Length)>();
        long end = 0;
        foreach (long[] pair in numbers.Chunk(2))
        {
            if (pair is not [var offset, >= 0 and var bytes] || offset < end || checked(offset + bytes) > length)
            {
                throw WrongMap();
            }

            regions.Add((offset, bytes));
            end = offset + bytes;
        }

        bool coversContent = regions.Sum(region => region.Length) == stored.Length;
        return coversContent ? stored with { Length = length, Regions = regions } : throw WrongMap();
    }

    private static byte[] ReadBlock(Stream tar)
    {
        byte[] block = new byte[BlockBytes];
        tar.ReadExactly(block);
        return block;
    }

    private static InvalidDataException WrongMap() => new("the map of a sparse file does not fit the file");
}
