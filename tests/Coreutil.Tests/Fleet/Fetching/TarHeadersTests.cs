using System.Text;
using Coreutil.Fleet.Fetching;

namespace Coreutil.Tests.Fleet.Fetching;

// tar(5), and "Storing Sparse Files" in the manual of GNU tar.
public sealed class TarHeadersTests
{
    [Theory]
    [InlineData("2031370020", 15)]
    [InlineData("800200000001", (8L << 30) + 1)]
    [InlineData("FFFFFFFB", -5)]
    public void A_number_is_octal_or_binary(string field, long expected) =>
        Assert.Equal(expected, TarHeaders.NumberOf(Convert.FromHexString(field)));

    [Fact]
    public void A_record_prevails_over_its_field_unless_it_is_empty()
    {
        var file = Read([.. Records("19 size=9000000000\n8 path=\n"), .. Header('0', size: 0)]);

        Assert.Equal(("name", 9_000_000_000), (file.Name, file.Length));
    }

    [Theory]
    [InlineData("23 mtime=9999999999999\n")]
    [InlineData("23 mtime=-999999999999\n")]
    public void A_time_outside_the_calendar_is_left_out(string record) =>
        Assert.Null(Read([.. Records(record), .. Header('0', size: 0)]).Modified);

    [Theory]
    [InlineData("path=a\n")]
    [InlineData("0 path=a\n")]
    [InlineData("99 path=a\n")]
    [InlineData("7 path\n")]
    public void A_malformed_record_is_refused(string record) =>
        Assert.Throws<InvalidDataException>(() => Read([.. Records(record), .. Header('0', size: 0)]));

    [Fact]
    public void An_overlong_header_is_refused_before_it_is_read() =>
        Assert.Throws<InvalidDataException>(() => Read(Header('x', TarHeaders.MaxBytes + 1)));

    [Fact]
    public void A_block_without_a_checksum_is_no_header() => Assert.Throws<InvalidDataException>(() => Read(Block((0, "text"))));

    [Fact]
    public void The_map_of_GNU_continues_in_further_blocks()
    {
        byte[] header = Header('S', size: 3, (386, "10"), (398, "1"), (482, "\u0001"), (483, "100"));

        var file = Read([.. header, .. Block((0, "20"), (12, "2"))]);

        Assert.Equal(64, file.Length);
        Assert.Equal([(8, 1), (16, 2)], file.Regions!);
    }

    [Fact]
    public void A_map_in_the_content_may_split_a_number_between_two_blocks()
    {
        (long Offset, long Length)[] regions = [.. Enumerable.Range(1000, 80).Select(number => (number * 10L, 1L))];
        string map = $"80\n{string.Concat(regions.Select(region => $"{region.Offset}\n{region.Length}\n"))}";
        byte[] records = Records("22 GNU.sparse.major=1\n29 GNU.sparse.realsize=20000\n");

        var file = Read([.. records, .. Header('0', size: 1024 + 80), .. Block((0, map[..512])), .. Block((0, map[512..]))]);

        Assert.Equal(20_000, file.Length);
        Assert.Equal(regions, file.Regions!);
    }

    [Theory]
    [InlineData("ustar\0", "lib/name")]
    [InlineData("ustar ", "name")]
    public void Only_ustar_has_a_prefix_of_the_name(string magic, string expected) =>
        Assert.Equal(expected, Read(Header('0', size: 0, (257, magic), (345, "lib"))).Name);

    [Theory]
    [InlineData('\0', "name", true)]
    [InlineData('7', "name", true)]
    [InlineData('0', "name/", false)]
    public void An_old_kind_of_entry_is_a_file_unless_it_ends_with_a_slash(char type, string name, bool isFile)
    {
        var header = new TarHeaders(new MemoryStream(Header(type, size: 0, (0, name)))).Next()!;

        Assert.Equal(isFile ? TarType.File : TarType.Directory, header.Type);
    }

    [Theory]
    [InlineData('g')]
    [InlineData('V')]
    [InlineData('D')]
    public void The_content_of_an_entry_that_is_no_file_is_skipped(char type)
    {
        var headers = new TarHeaders(new MemoryStream([.. Header(type, size: 4), .. Block((0, "text")), .. Header('0', size: 7)]));

        headers.Next();

        Assert.Equal(7, headers.Next()!.File.Length);
    }

    [Fact]
    public void The_oldest_map_of_pax_has_two_records_for_each_region()
    {
        const string First = "23 GNU.sparse.offset=2\n25 GNU.sparse.numbytes=1\n";
        const string Second = "23 GNU.sparse.offset=5\n25 GNU.sparse.numbytes=4\n";

        var file = Read([.. Records($"21 GNU.sparse.size=9\n{First}{Second}"), .. Header('0', size: 5)]);

        Assert.Equal([(2, 1), (5, 4)], file.Regions!);
    }

    [Fact]
    public void An_archive_that_ends_between_two_entries_is_not_whole() =>
        Assert.Throws<EndOfStreamException>(() => new TarHeaders(Stream.Null).Next());

    private static TreeFile Read(byte[] tar) => new TarHeaders(new MemoryStream(tar)).Next()!.File;

    private static byte[] Records(string text) => [.. Header('x', text.Length), .. Block((0, text))];

    private static byte[] Header(char type, int size, params (int Offset, string Text)[] fields) =>
        Block([(0, "name"), (124, Convert.ToString(size, 8)), (148, "1"), (156, $"{type}"), .. fields]);

    private static byte[] Block(params (int Offset, string Text)[] fields)
    {
        byte[] block = new byte[TarHeaders.BlockBytes];
        Array.ForEach(fields, field => Encoding.ASCII.GetBytes(field.Text).CopyTo(block, field.Offset));
        return block;
    }
}
