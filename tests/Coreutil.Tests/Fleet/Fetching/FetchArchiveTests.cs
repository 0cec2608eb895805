using System.Formats.Tar;
using System.Text;
using Coreutil.Fleet.Fetching;
using static Coreutil.Tests.Fleet.Fetching.Archives;

namespace Coreutil.Tests.Fleet.Fetching;

public sealed class FetchArchiveTests : IDisposable
{
    private const UnixFileMode Runnable = Disk.Readable | Disk.Executable;
    private readonly FetchBench _bench = new();

    public void Dispose() => _bench.Dispose();

    [Theory]
    [InlineData("tar", "tar --format=gnu -czf ../app.tgz . ./data", "app.tgz")]
    [InlineData("tar", "tar --format=pax -czf ../app.tar.gz *", "app.tar.gz")]
    [InlineData("git", "git init -q; git add .; git -c user.name=t -c user.email=t commit -qm t; git archive -o ../a.tgz HEAD", "a.tgz")]
    [InlineData("git", "git init -q; git add .; git archive -o ../app.zip $(git write-tree)", "app.zip")]
    [InlineData("tar", "tar --owner=u:4294967294 --group=g:4294967294 --label=v1 --mtime=@-5 -czf ../a.tgz *", "a.tgz")]
    [InlineData("tar", "tar --format=pax --owner=u:4294967294 --pax-option='SCHILY.xattr.user.a:=1\n2' -czf ../a.tgz *", "a.tgz")]
    [InlineData("tar", "tar --listed-incremental=../list -czf ../a.tgz .", "a.tgz")]
    [InlineData("zip", "zip -qry ../app.ZIP .", "app.ZIP")]
    [SystemTest]
    public async Task Archives_of_real_programs_are_unpacked(string program, string command, string archive)
    {
        Assert.SkipUnless(File.Exists($"/usr/bin/{program}"), $"{program} is not installed");
        string longName = new('n', 150);
        string script = $"""
            umask 077; mkdir -p source/modules/.bin source/modules/{longName}; cd source
            printf run > modules/{longName}/cli; chmod 4700 modules/{longName}/cli; ln -s ../{longName}/cli modules/.bin/cli
            printf text > data; ln data grüße; : > empty
            {command}
            """;
        await _bench.RunAsync(script);

        string tree = await _bench.ProvideAsync(_bench.Serve(archive, File.ReadAllBytes(Path.Join(_bench.Root, archive))));

        Assert.Equal(["data", "empty", "grüße", "modules"], NamesIn(tree));
        Assert.Equal(["run", "text", "text", ""], Read(tree, "modules/.bin/cli", "data", "grüße", "empty"));
        Assert.Equal($"../{longName}/cli", new FileInfo($"{tree}/modules/.bin/cli").LinkTarget);
        Assert.Equal([Runnable, Runnable, Runnable, Disk.Readable], Modes(tree, ".", "modules", "modules/.bin/cli", "data"));
        Assert.Equal([Disk.Public, Disk.Private | Disk.Executable, Disk.Public], Modes(tree, "..", "../..", "../../.."));
    }

    [Fact]
    public async Task Entries_may_come_in_any_order_and_a_later_one_wins()
    {
        byte[] tar = Tar("now -> a/b", "a/b/c", "a/", "x", "y => x", "x", "again => now", "up -> now/../../x", "gone -> a/nothing");

        string tree = await _bench.ProvideAsync(_bench.Serve("a.tgz", tar));

        Assert.Equal(["1", "1", "5", "3", "5"], Read(tree, "now/c", "again/c", "x", "y", "up"));
    }

    [Fact]
    public async Task A_tree_of_many_files_is_complete()
    {
        byte[] tar = Tar([.. Enumerable.Range(0, 150).Select(number => $"f{number}")]);

        Assert.Equal(150, NamesIn(await _bench.ProvideAsync(_bench.Serve("a.tgz", tar))).Length);
    }

    [Theory]
    [InlineData("0")]
    [InlineData("10")]
    [InlineData("120")]
    public async Task A_zip_from_windows_has_backslashes_a_code_page_and_no_modes(string upperAttributes)
    {
        byte[] zip = Zip([("b\\", "0", ""), ("b\\t\u0081r", upperAttributes, "x")], Encoding.Latin1);

        string tree = await _bench.ProvideAsync(_bench.Serve("a.zip", zip));

        Assert.Equal([Runnable], Modes(tree, "b/tür"));
    }

    [Fact]
    public async Task The_attributes_in_a_zip_from_macos_are_left_out()
    {
        byte[] zip = Zip([("app", "100644", "x"), ("__MACOSX/", "40755", ""), ("__MACOSX/._app", "100644", "y")]);

        Assert.Equal(["app"], NamesIn(await _bench.ProvideAsync(_bench.Serve("a.zip", zip))));
    }

    [Theory]
    [InlineData("../../../../victim", "contains \"..\"")]
    [InlineData("ROOT/victim", "is absolute")]
    [InlineData("l -> ROOT,l/victim", "both as a directory")]
    [InlineData("l -> ROOT,l/new -> x", "both as a directory")]
    [InlineData("l -> ROOT,h => l/victim", "not an earlier file")]
    [InlineData("l -> ../../../..,l/victim", "both as a directory")]
    [InlineData("l/victim,l -> ../../../..", "both as a directory")]
    [InlineData("l -> ../files/x", "leads out")]
    [InlineData("a/up -> ..,out -> a/up/..", "leads out")]
    [InlineData("a/b/l -> ../../x,l => a/b/l", "leads out")]
    [InlineData("a -> b,b -> a", "more than 40 links")]
    [InlineData("h => ROOT/victim,h", "is absolute")]
    [InlineData("h => ../../../../victim,h", "contains \"..\"")]
    [InlineData("l -> ../../../..,h => l/victim", "not an earlier file")]
    [InlineData(".", "both as a directory")]
    public async Task An_archive_cannot_reach_outside(string entries, string cause)
    {
        File.WriteAllText(Path.Join(_bench.Root, "victim"), "untouched");

        await AssertRefusedAsync("a.tgz", Tar(entries.Replace("ROOT", _bench.Root, StringComparison.Ordinal).Split(',')), cause);

        Assert.Equal(["untouched"], Read(_bench.Root, "victim"));
    }

    [Theory]
    [InlineData("..\\x", "0", "contains \"..\"")]
    [InlineData("link", "120777", "leads out")]
    [InlineData("device", "20666", "special file")]
    public Task A_zip_has_the_same_rules(string name, string mode, string cause) =>
        AssertRefusedAsync("a.zip", Zip([(name, mode, "..")]), cause);

    [Fact]
    public async Task Devices_and_overlong_names_are_refused()
    {
        await AssertRefusedAsync("a.tgz", Gzip(PlainTar(new PaxTarEntry(TarEntryType.CharacterDevice, "null"))), "special file");
        await AssertRefusedAsync("a.tgz", Tar(new string('n', 256)), "more than 255");
    }

    [Fact]
    public async Task A_damaged_archive_is_refused()
    {
        byte[] tar = PlainTar(FileOf("a", new byte[2048]), FileOf("b", new byte[2048]));
        byte[] zip = Zip([("a", "0", "content")]);
        zip[zip.AsSpan().IndexOf("content"u8)]++;

        await AssertRefusedAsync("a.zip", zip, "damaged");
        await AssertRefusedAsync("a.zip", zip[..^10], "damaged");
        await AssertRefusedAsync("a.tgz", "<html>"u8.ToArray(), "damaged");
        await AssertRefusedAsync("a.tgz", [], "damaged");
        await AssertRefusedAsync("a.tgz", Gzip([.. tar, .. tar]), "damaged");
        for (int length = 512; length <= tar.Length - 1024; length += 512)
        {
            await AssertRefusedAsync("a.tgz", Gzip(tar[..length]), "damaged");
        }
    }

    [Fact]
    public Task The_unpacked_size_is_limited() => AssertRefusedAsync(
        "a.tgz", Gzip(PlainTar(FileOf("a", new byte[600_000]), FileOf("b", new byte[600_000]))), "unpacked files are larger");

    [Fact]
    public void The_number_of_entries_is_limited()
    {
        var item = _bench.Serve("a.tgz", "");
        var tree = new TreeWriter(_bench.Root, 1000, CancellationToken.None);
        for (int count = 0; count < TreeWriter.MaxEntries; count++)
        {
            tree.AddDirectory(item, "./");
        }

        var failure = Assert.Throws<FetchException>(() => tree.AddDirectory(item, "a"));

        Assert.Contains("more than 250000 entries", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Two_items_share_directories_but_no_file_that_differs()
    {
        var first = _bench.Serve("a.tgz", Tar("bin/", "bin/a"));

        var failure = await _bench.FailAsync(first, _bench.Serve("b.tgz", Tar("bin/a")));
        string tree = await _bench.ProvideAsync(first, _bench.Serve("c.tgz", Tar("bin/", "bin/c")), first);

        Assert.True(failure.IsFinal);
        Assert.Matches("b.tgz.*\"bin/a\".*a.tgz", failure.Message);
        Assert.Equal(["a", "c"], NamesIn($"{tree}/bin"));
    }

    [Fact]
    public async Task Two_items_may_have_the_same_file_or_link()
    {
        var first = _bench.Serve("a.tgz", Tar("LICENSE", "l -> LICENSE", "h => LICENSE"));
        var second = _bench.Serve("b.tgz", Tar("LICENSE", "l -> LICENSE", "h => LICENSE", "own => LICENSE"));

        await _bench.FailAsync(first, _bench.Serve("replaces.tgz", Tar("LICENSE", "LICENSE")));
        await _bench.FailAsync(first, _bench.Serve("elsewhere.tgz", Tar("l -> h")));
        string tree = await _bench.ProvideAsync(first, second);

        Assert.Equal(["LICENSE", "h", "l", "own"], NamesIn(tree));
        Assert.Equal(["0", "0", "0", "0"], Read(tree, NamesIn(tree)));
    }

    [Fact]
    public async Task An_absolute_link_is_kept_and_nothing_is_changed_through_it()
    {
        string host = Path.Join(_bench.Root, "python");
        File.WriteAllText(host, "untouched");
        var modes = Modes(_bench.Root, ".", "python");
        byte[] tar = Tar($"bin/python3 -> {host}", "bin/python -> python3", $"all -> {_bench.Root}", $"x -> {host}", "x");

        string tree = await _bench.ProvideAsync(_bench.Serve("a.tgz", tar));
        Assert.Equal(["untouched", "4"], Read(tree, "bin/python", "x"));
        await new FetchCache(_bench.CacheDirectory, limit: 0, _bench.Time).CleanAsync([]);

        Assert.Empty(_bench.Entries);
        Assert.Equal(["untouched"], Read(_bench.Root, "python"));
        Assert.Equal(modes, Modes(_bench.Root, ".", "python"));
    }

    [Theory]
    [InlineData("--format=gnu")]
    [InlineData("--format=pax --sparse-version=0.0")]
    [InlineData("--format=pax --sparse-version=0.1")]
    [InlineData("--format=pax --sparse-version=1.0")]
    [SystemTest]
    public async Task A_sparse_file_arrives_with_its_holes(string format)
    {
        await _bench.RunAsync($"""
            truncate -s 900001 holes; truncate -s 9000 void; echo end >last
            for n in $(seq 60); do echo $n | dd of=holes bs=12k seek=$n conv=notrunc status=none; done
            tar --sparse {format} -czf a.tgz holes void last
            """);

        string tree = await _bench.ProvideAsync(_bench.Serve("a.tgz", File.ReadAllBytes($"{_bench.Root}/a.tgz")));

        Assert.Equal(["holes", "last", "void"], NamesIn(tree));
        Assert.Equal(Read(_bench.Root, NamesIn(tree)), Read(tree, NamesIn(tree)));
    }

    [Theory]
    [InlineData("s", "1000001", "0,4", "unpacked files are larger")]
    [InlineData("s", "10", "2000000,4", "damaged")]
    [InlineData("s", "10", "0,2,1,2", "damaged")]
    [InlineData("s", "10", "0,3", "damaged")]
    [InlineData("s", "10", "9223372036854775807,4", "damaged")]
    [InlineData("../s", "10", "0,4", "contains \"..\"")]
    [InlineData("s", "10", "0,4,6", "damaged")]
    public Task A_sparse_file_has_the_same_limits(string name, string size, string map, string cause)
    {
        var records = new Dictionary<string, string> { ["GNU.sparse.name"] = name, ["GNU.sparse.size"] = size, ["GNU.sparse.map"] = map };
        var sparse = new PaxTarEntry(TarEntryType.RegularFile, "s", records) { DataStream = new MemoryStream(new byte[4]) };
        return AssertRefusedAsync("a.tgz", Gzip(PlainTar(sparse)), cause);
    }

    [Theory]
    [InlineData("d/,h => d")]
    [InlineData("h => other")]
    public async Task A_hard_link_needs_a_file_of_its_own_archive(string entries)
    {
        var failure = await _bench.FailAsync(_bench.Serve("a.tgz", Tar("other")), _bench.Serve("b.tgz", Tar(entries.Split(','))));

        Assert.Contains("not an earlier file", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Global_records_are_skipped_and_older_formats_keep_their_paths()
    {
        string path = $"{new string('d', 90)}/{new string('f', 90)}";
        byte[] tar = PlainTar(
            new PaxGlobalExtendedAttributesTarEntry([new("comment", "the commit")]),
            new V7TarEntry(TarEntryType.V7RegularFile, "old/"),
            new UstarTarEntry(TarEntryType.RegularFile, path) { DataStream = new MemoryStream("text"u8.ToArray()) });

        string tree = await _bench.ProvideAsync(_bench.Serve("a.tgz", Gzip(tar)));

        Assert.Equal([path[..90], "old"], NamesIn(tree));
        Assert.Empty(NamesIn($"{tree}/old"));
        Assert.Equal(["text"], Read(tree, path));
    }

    private static string[] NamesIn(string directory) =>
        [.. new DirectoryInfo(directory).GetFileSystemInfos().Select(entry => entry.Name).Order(StringComparer.Ordinal)];

    private static string[] Read(string tree, params string[] paths) => [.. paths.Select(path => File.ReadAllText($"{tree}/{path}"))];

    private static UnixFileMode[] Modes(string tree, params string[] paths) =>
        [.. paths.Select(path => File.GetUnixFileMode($"{tree}/{path}"))];

    private async Task AssertRefusedAsync(string name, byte[] archive, string cause)
    {
        var failure = await _bench.FailAsync(_bench.Serve(name, archive));

        Assert.Contains(cause, failure.Message, StringComparison.Ordinal);
        Assert.True(failure.IsFinal);
    }
}
