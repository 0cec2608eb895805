using System.Diagnostics;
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
        var start = new ProcessStartInfo("/bin/sh", ["-ec", script]) { WorkingDirectory = _bench.Root };
        start.Environment.Clear();
        start.Environment["PATH"] = "/usr/bin:/bin";
        start.Environment["LANG"] = "C.UTF-8";
        using var shell = Process.Start(start)!;
        await shell.WaitForExitAsync().Soon();
        Assert.Equal(0, shell.ExitCode);

        string tree = await _bench.ProvideAsync(_bench.Serve(archive, File.ReadAllBytes(Path.Join(_bench.Root, archive))));

        Assert.Equal(["data", "empty", "grüße", "modules"], NamesIn(tree));
        Assert.Equal(["run", "text", "text", ""], Read(tree, "modules/.bin/cli", "data", "grüße", "empty"));
        Assert.Equal($"../{longName}/cli", new FileInfo($"{tree}/modules/.bin/cli").LinkTarget);
        Assert.Equal([Runnable, Runnable, Runnable, Disk.Readable], Modes(tree, ".", "modules", "modules/.bin/cli", "data"));
        Assert.Equal([Disk.Public, Disk.Public, Disk.Public], Modes(tree, "..", "../..", "../../.."));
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

    [Fact]
    public async Task A_zip_from_windows_has_backslashes_a_code_page_and_no_modes()
    {
        string tree = await _bench.ProvideAsync(_bench.Serve("a.zip", Zip([("b\\", "0", ""), ("b\\t\u0081r", "0", "x")], Encoding.Latin1)));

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
    [InlineData("l -> ROOT,l/victim", "leads out")]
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
    public async Task Devices_sparse_files_and_overlong_names_are_refused()
    {
        var sparse = new PaxTarEntry(TarEntryType.RegularFile, "s", new Dictionary<string, string> { ["GNU.sparse.major"] = "1" });

        await AssertRefusedAsync("a.tgz", Gzip(PlainTar(new PaxTarEntry(TarEntryType.CharacterDevice, "null"))), "special file");
        await AssertRefusedAsync("a.tgz", Gzip(PlainTar(sparse)), "has a sparse file. ");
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
    public async Task Two_items_share_directories_but_no_file()
    {
        var first = _bench.Serve("a.tgz", Tar("bin/", "bin/a"));

        var failure = await _bench.FailAsync(first, _bench.Serve("b.tgz", Tar("bin/a")));
        string tree = await _bench.ProvideAsync(first, _bench.Serve("c.tgz", Tar("bin/", "bin/c")), first);

        Assert.True(failure.IsFinal);
        Assert.Matches("b.tgz.*\"bin/a\".*a.tgz", failure.Message);
        Assert.Equal(["a", "c"], NamesIn($"{tree}/bin"));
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
