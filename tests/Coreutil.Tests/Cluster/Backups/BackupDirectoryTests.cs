using Coreutil.Cluster;
using Coreutil.Cluster.Backups;

namespace Coreutil.Tests.Cluster.Backups;

// The folders of backups, their checks and their deletion (docs/internals/formats.md).
public sealed class BackupDirectoryTests : IDisposable
{
    private static readonly DateTimeOffset _first = new(2026, 1, 1, 3, 0, 0, TimeSpan.Zero);
    private readonly string _path = Directory.CreateTempSubdirectory("backups").FullName;

    private BackupDirectory Backups => new(_path);

    private string[] Names =>
        [.. Directory.GetFileSystemEntries(_path).Select(entry => Path.GetFileName(entry)).Order(StringComparer.Ordinal)];

    public void Dispose() => Directory.Delete(_path, recursive: true);

    [Fact]
    public async Task Only_the_owner_can_read_a_backup()
    {
        string backup = await AddAsync(day: 0);

        var modes = Directory.GetFileSystemEntries(backup, "*", SearchOption.AllDirectories).Append(backup).Select(File.GetUnixFileMode);

        Assert.All(modes, mode => Assert.Equal(UnixFileMode.None, mode & ~PrivateFiles.DirectoryMode));
    }

    [Fact]
    public async Task A_backup_from_the_future_does_not_hide_the_later_ones()
    {
        string ahead = await AddAsync(day: 365);
        string later = await AddAsync(day: 1);

        var refusal = Assert.Throws<BackupException>(() => Backups.FindNewest(_first.AddDays(2)));

        Assert.Matches($"^{ahead} has a date in the future, so {later} may be newer", refusal.Message);
        Assert.Equal(ahead, Backups.FindNewest(_first.AddDays(366)));
    }

    [Fact]
    public async Task The_newest_backup_is_found_also_among_those_of_one_second()
    {
        await AddAsync(day: 0);
        string last = "";
        for (int count = 0; count < 10; count++)
        {
            last = await AddAsync(day: 1);
        }

        Assert.Equal((last, last), (Backups.FindNewest(default), new BackupDirectory(last).FindNewest(default)));
        Assert.EndsWith("/20260102T030000Z-10", last, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_failed_backup_leaves_nothing_and_the_next_one_removes_the_rest_of_a_crash()
    {
        await AddAsync(day: 0);
        var failure = await Assert.ThrowsAsync<BackupException>(() => Backups.AddAsync(ManifestOf(1, "m"), async folder =>
        {
            await FillAsync(folder);
            throw new IOException($"No space left on device : '{folder}/a'");
        }));
        Assert.Equal($"no backup was made in {_path}: No space left on device : '{_path}/a'", failure.Message);
        Assert.Equal(["20260101T030000Z"], Names);

        Directory.CreateDirectory($"{_path}/.unfinished-m.0/cluster");
        Directory.CreateDirectory($"{_path}/.unfinished-other.0");
        await AddAsync(day: 2);

        Assert.Equal([".unfinished-other.0", "20260101T030000Z", "20260103T030000Z"], Names);
    }

    [Fact]
    public async Task A_store_that_cannot_be_read_back_is_no_backup()
    {
        var failure = await Assert.ThrowsAsync<BackupException>(() => Backups.AddAsync(ManifestOf(0, "m"), folder =>
        {
            Directory.CreateDirectory($"{folder}/member/snap");
            Directory.CreateDirectory($"{folder}/member/wal");
            return Task.CompletedTask;
        }));

        Assert.Contains("holds no log", failure.Message, StringComparison.Ordinal);
        Assert.Empty(Names);
    }

    [Fact]
    public async Task Only_old_and_untouched_backups_of_this_machine_are_deleted()
    {
        await AddAsync(day: 0, machine: "other");
        Directory.Move(await AddAsync(day: 1), $"{_path}/before-upgrade");
        File.Create($"{await AddAsync(day: 2)}/notes").Dispose();
        Directory.CreateDirectory($"{_path}/20260104T030000Z");
        Directory.CreateSymbolicLink($"{_path}/20260105T030000Z", "before-upgrade");
        string[] old = [await AddAsync(day: 11), await AddAsync(day: 10)];
        await AddAsync(day: 12);
        string[] before = Names;

        // The clock has gone back.
        string added = await AddAsync(day: 5);

        Assert.Equal(old, Backups.Prune("m", keep: 2, added));
        Assert.Equal(before.Except(old.Select(Path.GetFileName)).Append(Path.GetFileName(added)).Order(StringComparer.Ordinal), Names);
    }

    [Theory]
    [InlineData("cluster/member.pem", "other", "cluster/member.pem has a wrong checksum")]
    [InlineData("cluster/member.pem", null, "cluster/member.pem is missing")]
    [InlineData("cluster/joined", "", "SHA256SUMS does not list cluster/joined")]
    [InlineData("registry.dump", null, "registry.dump is missing")]
    [InlineData("SHA256SUMS", null, "SHA256SUMS is missing")]
    [InlineData("SHA256SUMS", "", "SHA256SUMS does not list")]
    [InlineData("backup.json", null, "backup.json is missing")]
    [InlineData("backup.json", "[", "backup.json is damaged")]
    [InlineData("backup.json", """{"format":3}""", "names format 3, this release reads 1 and 2")]
    public async Task A_changed_backup_is_refused_with_the_name_of_the_file(string file, string? text, string reason)
    {
        string backup = await AddAsync(day: 0);
        File.Delete($"{backup}/{file}");
        if (text is not null)
        {
            await File.WriteAllTextAsync($"{backup}/{file}", text, TestContext.Current.CancellationToken);
        }

        Assert.Contains(reason, Assert.Throws<BackupException>(() => Backup.Open(backup)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_backup_opens_without_its_keys_and_with_a_note()
    {
        string backup = await AddAsync(day: 0);

        Directory.Delete($"{backup}/cluster", recursive: true);
        File.Create($"{backup}/notes").Dispose();

        Assert.False(Backup.Open(backup).HasKeys);
    }

    private static BackupManifest ManifestOf(int day, string machine) =>
        new(BackupManifest.FirstFormat, _first.AddDays(day), machine, "/f");

    private static Task FillAsync(string folder)
    {
        Directory.CreateDirectory($"{folder}/cluster");
        string[] files = ["cluster/member.pem", "cluster/authority.pem", Backup.RegistryFile];
        return Task.WhenAll(files.Select(file => File.WriteAllTextAsync($"{folder}/{file}", file, TestContext.Current.CancellationToken)));
    }

    private Task<string> AddAsync(int day, string machine = "m") => Backups.AddAsync(ManifestOf(day, machine), FillAsync);
}
