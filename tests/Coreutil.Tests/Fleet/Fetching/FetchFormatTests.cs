using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs;
using static Coreutil.Tests.Fleet.Fetching.Archives;

namespace Coreutil.Tests.Fleet.Fetching;

// docs/reference/fetch.md, the options format= and dir=.
public sealed class FetchFormatTests : IDisposable
{
    private static readonly byte[] _content = new Random(1).GetItems("abc\n"u8, 300_000);
    private readonly FetchBench _bench = new();

    public static TheoryData<string, string> Compressors { get; } = new()
    {
        { "gz", "gzip" }, { "xz", "xz" }, { "xz", "xz -T2 --block-size=64KiB" }, { "zst", "zstd" }, { "bz2", "bzip2 -1" },
    };

    /// <summary>The word "program" in each format, for the tests that need no compressor.</summary>
    public static TheoryData<string, string> Samples { get; } = new()
    {
        { "gz", "H4sIAAAAAAACAysoyk8vSswFAIR37ZIHAAAA" },
        { "xz", "/Td6WFoAAATm1rRGAgAhAQwAAACPmEGcAQAGcHJvZ3JhbQAAB2iFYvJbesEAAR8HFi64cx+2830BAAAAAARZWg==" },
        { "zst", "KLUv/QRYOQAAcHJvZ3JhbUdSzGc=" },
        { "bz2", "QlpoMTFBWSZTWRm/fZ8AAAIBgCCC0AAgADDACGNFGwuF3JFOFCQGb99nwA==" },
    };

    public void Dispose() => _bench.Dispose();

    [Theory]
    [MemberData(nameof(Compressors))]
    [SystemTest]
    public async Task Compressed_archives_and_files_are_unpacked(string format, string command)
    {
        byte[] tar = await CompressAsync(command, PlainTar(FileOf("bin/app", _content)));
        byte[] half = await CompressAsync(command, _content);

        string tree = await _bench.ProvideAsync(Serve("v1", tar, $"tar.{format}"), Serve($"tool.{format}", [.. half, .. half], format));

        Assert.Equal(_content, File.ReadAllBytes($"{tree}/bin/app"));
        Assert.Equal([.. _content, .. _content], File.ReadAllBytes($"{tree}/tool"));
        Assert.Equal(Disk.Readable | Disk.Executable, File.GetUnixFileMode($"{tree}/tool"));
    }

    [Theory]
    [MemberData(nameof(Compressors))]
    [SystemTest]
    public async Task Each_compression_has_the_limits_of_size_and_paths(string format, string command)
    {
        byte[] bomb = await CompressAsync(command, PlainTar(FileOf("a", new byte[1_000_001])));
        byte[] escape = await CompressAsync(command, PlainTar(FileOf("../a", [])));

        await AssertRefusedAsync(Serve("a", bomb, format), "unpacked files are larger");
        await AssertRefusedAsync(Serve("a", bomb, $"tar.{format}"), "unpacked files are larger");
        await AssertRefusedAsync(Serve("a", escape, $"tar.{format}") with { Subdirectory = "sub" }, "contains \"..\"");
    }

    [Theory]
    [MemberData(nameof(Compressors))]
    [SystemTest]
    public async Task A_damaged_or_truncated_file_is_refused(string format, string command)
    {
        byte[] whole = await CompressAsync(command, _content);
        byte[] changed = [.. whole];
        changed[whole.Length / 2] ^= 0x55;

        foreach (byte[] file in (byte[][])[[], whole[..5], whole[..(whole.Length / 2)], whole[..^6], changed, _content])
        {
            await AssertRefusedAsync(Serve("a", file, format), "damaged");
        }
    }

    [Fact]
    [SystemTest]
    public async Task A_filter_of_xz_is_refused_also_without_a_checksum_that_would_show_wrong_bytes() =>
        await AssertRefusedAsync(Serve("a", await CompressAsync("xz --x86 --lzma2 --check=none", _content), "xz"), "unusual compression");

    [Theory]
    [InlineData("gz", "gzip")]
    [InlineData("xz", "xz")]
    [InlineData("bz2", "bzip2")]
    [SystemTest]
    public async Task Zeros_may_fill_the_last_block(string format, string command)
    {
        byte[] padded = [.. await CompressAsync(command, _content), .. new byte[1000]];

        Assert.Equal(_content, File.ReadAllBytes($"{await _bench.ProvideAsync(Serve("a", padded, format))}/a"));
    }

    [Fact]
    public async Task The_format_wins_over_the_name_and_has_a_directory_of_its_own()
    {
        var tar = _bench.Serve("a.tar", PlainTar(FileOf("inner", [])));

        Assert.Equal(["a.tar"], await FilesAsync(tar));
        Assert.Equal(["inner"], await FilesAsync(tar with { Format = "tar" }));
        Assert.Equal(["b.tgz"], await FilesAsync(Serve("b.tgz", Tar("inner"), "file")));
        Assert.Equal(["inner"], await FilesAsync(Serve("c.jar", Zip([("inner", "0", "")]), "zip")));
    }

    [Fact]
    public async Task Subdirectories_keep_items_apart()
    {
        var package = _bench.Serve("a.tgz", Tar("./", "p/f", "h => p/f"));
        var tool = _bench.Serve("tool", "x") with { Subdirectory = "bin" };

        string[] files = await FilesAsync(package with { Subdirectory = "lib/a" }, package with { Subdirectory = "b" }, tool);

        Assert.Equal(["b/h", "b/p/f", "bin/tool", "lib/a/h", "lib/a/p/f"], files);
    }

    [Fact]
    public async Task A_subdirectory_does_not_lead_through_a_link_of_another_item()
    {
        var link = _bench.Serve("a.tgz", Tar($"sub -> {_bench.Root}"));

        await _bench.FailAsync(link, _bench.Serve("tool", "x") with { Subdirectory = "sub" });

        Assert.Empty(Directory.GetFiles(_bench.Root));
    }

    [Theory]
    [MemberData(nameof(Samples))]
    public async Task A_program_has_all_streams_of_its_file_and_loses_the_ending(string format, string sample)
    {
        byte[] stream = Convert.FromBase64String(sample);
        byte[] padding = new byte[format == "zst" ? 0 : 8];

        string tree = await _bench.ProvideAsync(Serve($"tool.{format}", [.. stream, .. stream, .. padding], format));

        Assert.Equal("programprogram", File.ReadAllText($"{tree}/tool"));
    }

    [Theory]
    [MemberData(nameof(Samples))]
    public async Task A_program_without_its_end_is_refused(string format, string sample)
    {
        await AssertRefusedAsync(Serve("tool", Convert.FromBase64String(sample)[..^6], format), "damaged");
        await AssertRefusedAsync(Serve("tool", [], format), "damaged");
    }

    [Fact]
    public Task A_program_with_a_filter_of_xz_is_refused()
    {
        const string Filtered = "/Td6WFoAAAD/EtlBAgEEACEBDADWfBivAQAGcHJvZ3JhbQAAAAEXBx6kYbsGcp56AQAAAAAAWVo=";

        return AssertRefusedAsync(Serve("tool", Convert.FromBase64String(Filtered), "xz"), "unusual compression");
    }

    private FetchItem Serve(string path, byte[] content, string format) => _bench.Serve(path, content) with { Format = format };

    private async Task AssertRefusedAsync(FetchItem item, string cause) =>
        Assert.Contains(cause, (await _bench.FailAsync(item)).Message, StringComparison.Ordinal);

    private async Task<string[]> FilesAsync(params FetchItem[] items)
    {
        string tree = await _bench.ProvideAsync(items);
        string[] files = Directory.GetFiles(tree, "*", SearchOption.AllDirectories);
        return [.. files.Select(file => Path.GetRelativePath(tree, file)).Order(StringComparer.Ordinal)];
    }

    private async Task<byte[]> CompressAsync(string command, byte[] content)
    {
        string program = command.Split(' ')[0];
        Assert.SkipUnless(File.Exists($"/usr/bin/{program}"), $"{program} is not installed");
        File.WriteAllBytes($"{_bench.Root}/plain", content);
        await _bench.RunAsync($"{command} <plain >packed");
        return File.ReadAllBytes($"{_bench.Root}/packed");
    }
}
