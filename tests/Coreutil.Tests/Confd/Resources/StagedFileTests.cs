using System.Collections.Immutable;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;

namespace Coreutil.Tests.Confd.Resources;

public sealed class StagedFileTests : IDisposable
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    private readonly string _directory = Directory.CreateTempSubdirectory("staged").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private string Destination => Path.Combine(_directory, "out");

    [Fact]
    public void A_staged_file_replaces_its_destination_and_leaves_nothing_behind()
    {
        using (var staged = Stage("new"))
        {
            Assert.Equal(_directory, Path.GetDirectoryName(staged.Path));
            Assert.Equal(Replacement.Renamed, staged.Replace(FileModes.Default, FileOwner.Effective));
        }

        Assert.Equal([Destination], Directory.GetFiles(_directory));
        Assert.Equal("new", File.ReadAllText(Destination));
        Assert.Equal(FileModes.Default, File.GetUnixFileMode(Destination));
    }

    [Theory]
    [InlineData(false, 0)]
    [InlineData(true, 1)]
    public void An_unused_staged_file_is_kept_only_on_request(bool isKept, int count)
    {
        using (StagedFile.Write(Destination, "new"u8, Private, FileOwner.Effective, isKept))
        {
            Assert.Single(Directory.GetFiles(_directory));
        }

        Assert.Equal(count, Directory.GetFiles(_directory).Length);
    }

    // A rename cannot replace a mount point, so its file is written in place.
    [Fact]
    public void A_file_written_in_place_keeps_nothing_of_its_old_text_and_mode()
    {
        File.WriteAllText(Destination, "a longer old text");
        File.SetUnixFileMode(Destination, FileModes.Default);
        using var reader = File.OpenText(Destination);
        using var staged = Stage("new", Private);

        staged.WriteInPlace(Private, FileOwner.Effective);

        Assert.Equal("new", reader.ReadToEnd());
        Assert.Equal("new", File.ReadAllText(Destination));
        Assert.Equal(Private, File.GetUnixFileMode(Destination));
    }

    [Fact]
    public void A_file_written_in_place_gets_its_owner()
    {
        Assert.SkipUnless(FileOwner.Effective == new FileOwner(0, 0), "only root can change the owner of a file");
        File.WriteAllText(Destination, "old");
        using var staged = Stage("new");

        staged.WriteInPlace(Private, new FileOwner(12, 13));

        Assert.Equal(new FileOwner(12, 13), FileOwner.Of(Destination));
    }

    [Fact]
    public void The_requested_number_of_earlier_versions_is_kept()
    {
        for (int version = 1; version <= 5; version++)
        {
            using var staged = Stage($"{version}");
            staged.Replace(FileModes.Default, FileOwner.Effective, backups: 3);
        }

        Assert.Equal(["out", "out.1", "out.2", "out.3"], Directory.GetFiles(_directory).Select(Path.GetFileName).Order(StringComparer.Ordinal));
        Assert.Equal("5432", string.Concat(Directory.GetFiles(_directory).Order(StringComparer.Ordinal).Select(File.ReadAllText)));
    }

    [Fact]
    public void A_dangling_link_counts_as_a_missing_file_and_is_replaced()
    {
        File.CreateSymbolicLink(Destination, "/nowhere/at/all");

        Assert.False(FileOwner.IsFile(Destination));
        using (var staged = Stage("new"))
        {
            staged.Replace(FileModes.Default, FileOwner.Effective, backups: 1);
        }

        Assert.Equal("new", File.ReadAllText(Destination));
        Assert.Null(new FileInfo(Destination).LinkTarget);
    }

    [Fact]
    public void A_directory_at_the_destination_is_reported_with_Gos_message()
    {
        Directory.CreateDirectory(Destination);
        using var staged = Stage("new");

        Assert.Equal(
            $"rename {staged.Path} {Destination}: file exists",
            Assert.Throws<ConfdException>(() => staged.Replace(FileModes.Default, FileOwner.Effective)).Message);
    }

    [Fact]
    public void A_missing_directory_is_reported_with_Gos_message()
    {
        string message = Assert.Throws<ConfdException>(
            () => StagedFile.Write(Path.Combine(_directory, "none", "out"), "new"u8, Private, FileOwner.Effective, isKept: false)).Message;

        Assert.Matches($"^open {_directory}/none/\\.out[0-9]+: no such file or directory$", message);
    }

    // Each attempt has its own file name. A partial file that stayed would occupy the space that the next attempt needs.
    [Fact]
    public async Task A_file_that_does_not_fit_on_the_disk_is_removed()
    {
        Assert.SkipUnless(await RunAsync($"mount -t tmpfs -o size=16k tmpfs {_directory}") is null, "mount is not permitted");
        try
        {
            Assert.Throws<ConfdException>(() => StagedFile.Write(Destination, new byte[100_000], Private, FileOwner.Effective, isKept: false));

            Assert.Empty(Directory.GetFiles(_directory));
        }
        finally
        {
            await RunAsync($"umount -l {_directory}");
        }
    }

    private static async Task<string?> RunAsync(string command) => (await ShellCommand.RunAsync(
        command, ImmutableDictionary<string, string>.Empty.Add("PATH", "/usr/sbin:/usr/bin:/sbin:/bin"), null, TimeProvider.System, TestContext.Current.CancellationToken)).Failure;

    private StagedFile Stage(string text, UnixFileMode mode = FileModes.Default) =>
        StagedFile.Write(Destination, System.Text.Encoding.UTF8.GetBytes(text), mode, FileOwner.Effective, isKept: false);
}
