using System.IO.Compression;
using System.Text;
using Coreutil.CloudInit;

namespace Coreutil.Tests.CloudInit;

public sealed class GzipTests
{
    private static readonly byte[] _content = Encoding.ASCII.GetBytes(string.Join('\n', Enumerable.Range(1, 300)));
    private static readonly byte[] _packed = CloudConfigs.Pack(_content);

    [Fact]
    public void Data_that_is_cut_at_any_byte_is_refused() => Assert.All(
        Enumerable.Range(1, _packed.Length - 1),
        length => Assert.Throws<InvalidDataException>(() => Gzip.Check(_packed[..length], SizeBudget.Limit)));

    // Each program gets the switch from Directory.Build.props, and no code of ours looks for the end.
    [Fact]
    public void The_runtime_itself_refuses_cut_data()
    {
        using var unpacking = new GZipStream(new MemoryStream(_packed[..^1]), CompressionMode.Decompress);

        Assert.Throws<InvalidDataException>(() => unpacking.CopyTo(Stream.Null));
    }

    [Fact]
    public void All_members_are_read_and_a_cut_one_is_refused()
    {
        Assert.Equal([.. _content, .. _content], Gzip.Check([.. _packed, .. _packed], SizeBudget.Limit)?.Unpack() ?? []);
        Assert.All(
            Enumerable.Range(1, _packed.Length - 1),
            length => Assert.Throws<InvalidDataException>(() => Gzip.Check([.. _packed, .. _packed[..length]], SizeBudget.Limit)));
    }

    [Fact]
    public void Padding_may_follow_the_data_and_a_text_may_not()
    {
        Assert.Equal(_content, Gzip.Check([.. _packed, .. new byte[512]], SizeBudget.Limit)?.Unpack());
        Assert.Equal(_content, Gzip.Check([.. _packed, (byte)'\n'], SizeBudget.Limit)?.Unpack());
        Assert.Throws<InvalidDataException>(() => Gzip.Check([.. _packed, .. "hostname: a\n"u8], SizeBudget.Limit));
    }

    [Fact]
    public void The_limit_is_exact()
    {
        Assert.Equal(_content.Length, Gzip.Check(_packed, _content.Length)?.Length);
        Assert.Null(Gzip.Check(_packed, _content.Length - 1));
    }
}
