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
