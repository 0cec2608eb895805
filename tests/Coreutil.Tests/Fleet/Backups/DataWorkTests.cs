using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Fleet.Backups;

/// <summary>The work of a machine, with real files and the real restic. Each machine is a directory.</summary>
[SystemTest]
public sealed class DataWorkTests : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("data-work").FullName;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private byte[] Secret => Encoding.UTF8.GetBytes($"RESTIC_REPOSITORY={_root}/store\nRESTIC_PASSWORD=opensesame");

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Fact]
    public async Task An_empty_replaced_foreign_or_superseded_copy_never_becomes_the_newest_snapshot()
    {
        Fill("m1", "first");
        await FailsAsync("m1", TaskOf(DataAction.Backup) with { MayCreate = false }, "check the secret vault");
        var first = await RunAsync("m1", TaskOf(DataAction.Backup));
        Assert.Contains("same machine", Assert.Single(first.Warnings), StringComparison.Ordinal);

        Fill("m1", "");
        await FailsAsync("m1", TaskOf(DataAction.Backup), "is empty");
        Directory.Delete($"{_root}/m1/wal", recursive: true);
        Fill("m1", "anew");
        await FailsAsync("m1", TaskOf(DataAction.Backup), "state:wal was deleted or replaced");
        Fill("m2", "other");
        await FailsAsync("m2", TaskOf(DataAction.Backup), "snapshots of other files");

        var forced = await RunAsync("m2", TaskOf(DataAction.Backup) with { IsForced = true });
        Assert.Equal([2, 1], forced.Snapshots!.Select(snapshot => snapshot.Generation));
        await FailsAsync("m1", TaskOf(DataAction.Backup), "snapshots of a later copy");
    }

    [Fact]
    public async Task A_superseded_copy_names_its_files_from_after_the_snapshot()
    {
        Fill("m1", "saved");
        var task = TaskOf(DataAction.Supersede) with { Since = (await RunAsync("m1", TaskOf(DataAction.Backup))).Snapshot!.Time };
        Assert.Empty((await RunAsync("m1", task)).Warnings);

        string[] newer = [.. Enumerable.Range(1, 7).Select(number => $"{_root}/m1/wal/käse {number}")];
        Array.ForEach(newer, path => File.WriteAllText(path, "new"));
        File.SetLastWriteTimeUtc(newer[0], DateTime.UnixEpoch);

        string list = $"{_root}/m1/.fleet-data/db/newer-files";
        Assert.Contains($"{newer[4]} and 2 more. {list}", Assert.Single((await RunAsync("m1", task)).Warnings), StringComparison.Ordinal);
        Assert.Equal(newer, await File.ReadAllLinesAsync(list, Cancel));
    }

    [Fact]
    public async Task A_database_that_has_begun_anew_in_its_emptied_directory_is_refused_and_one_that_has_shrunk_is_not()
    {
        Fill("m1", new('x', 1000));
        await RunAsync("m1", TaskOf(DataAction.Backup));
        Fill("m1", new('x', 100));
        await RunAsync("m1", TaskOf(DataAction.Backup));
        Replace(length: 90);
        await RunAsync("m1", TaskOf(DataAction.Backup));
        Replace(length: 10);
        await FailsAsync("m1", TaskOf(DataAction.Backup), "has begun anew");

        void Replace(int length)
        {
            Array.ForEach(PathsOn("m1"), path => File.Delete($"{path}/file"));
            Fill("m1", new('x', length));
        }
    }

    [Fact]
    public async Task A_verification_notices_what_the_store_has_lost_although_the_cache_has_it()
    {
        Fill("m1", "first");
        await RunAsync("m1", TaskOf(DataAction.Backup));
        await RunAsync("m1", TaskOf(DataAction.Verify));
        var cached = Directory.GetFiles($"{_root}/m1/state/cache", "*", SearchOption.AllDirectories).Select(Path.GetFileName);
        string[] packs = Directory.GetFiles($"{_root}/store/db.service/data", "*", SearchOption.AllDirectories);
        string trees = Assert.Single(packs, pack => cached.Contains(Path.GetFileName(pack)));
        byte[] zeros = new byte[new FileInfo(trees).Length];
        File.Delete(trees);
        await File.WriteAllBytesAsync(trees, zeros, Cancel);

        await FailsAsync("m1", TaskOf(DataAction.Verify), "restic says");
    }

    [Fact]
    public async Task A_repository_that_cannot_be_created_says_why()
    {
        File.CreateSymbolicLink($"{_root}/store", $"{_root}/unmounted/store");
        await FailsAsync("m1", TaskOf(DataAction.Probe), "create repository");
    }

    [Fact]
    public async Task An_interrupted_installation_continues_and_keeps_the_earlier_files()
    {
        Directory.CreateSymbolicLink($"{_root}/m1/db", Directory.CreateDirectory($"{_root}/m1/private/db").FullName);
        Fill("m1", "saved");
        Fill("m2", "present");
        await RunAsync("m1", TaskOf(DataAction.FinalBackup));
        await FailsAsync("m2", TaskOf(DataAction.Install), "the download is gone");
        await RunAsync("m2", TaskOf(DataAction.Download));
        Directory.Move($"{_root}/m2/db", $"{_root}/m2/.fleet-data/db/old-1");

        var result = await RunAsync("m2", TaskOf(DataAction.Install) with { Generation = 2 });
        Assert.Empty((await RunAsync("m2", TaskOf(DataAction.Install) with { Generation = 2 })).SetAside);
        Assert.Equal(2, (await RunAsync("m2", TaskOf(DataAction.Backup))).Snapshot!.Generation);

        string[] directories = [$"{_root}/m2/db", $"{_root}/m2/wal", Assert.Single(result.SetAside)];
        Assert.Equal(["saved", "saved", "present"], directories.Select(directory => File.ReadAllText($"{directory}/file")));
        Assert.Equal([$"{_root}/m2/.fleet-data/db/old-1"], Directory.GetFileSystemEntries($"{_root}/m2/.fleet-data/db"));
    }

    [Theory]
    [InlineData(DataAction.Backup, "has changed during the pause")]
    [InlineData(DataAction.FinalBackup, "has changed after the stop")]
    public async Task A_writer_that_is_not_frozen_or_stopped_voids_the_backup(DataAction action, string error)
    {
        Fill("m1", "first");
        var backup = FailsAsync("m1", TaskOf(action), error);
        for (int file = 0; file < 2000; file++)
        {
            await File.WriteAllTextAsync($"{_root}/m1/wal/{file}", "The copy must outlast several ticks of the clock.", Cancel);
        }

        while (!backup.IsCompleted)
        {
            await File.AppendAllTextAsync($"{_root}/m1/db/file", ".", Cancel);
            await Task.Delay(1, Cancel);
        }

        await backup;
        Assert.Empty(Directory.GetFiles($"{_root}/store/db.service/snapshots"));
    }

    [Fact]
    public async Task A_snapshot_that_differs_from_its_manifest_fails_the_verification_and_old_ones_expire()
    {
        Fill("m1", "first");
        var restic = NewRestic(Secret);
        await restic.OpenAsync(mayCreate: true);
        foreach (var (path, error) in new[] { ("db", "its manifest says 2"), ("../../../db", "the snapshot lacks") })
        {
            string entry = $$"""{"data":"state:db","path":"{{path}}","files":2,"bytes":5}""";
            string manifest = $$"""{"unit":"db.service","generation":1,"architecture":"amd64","isExact":true,"entries":[{{entry}}]}""";
            await File.WriteAllTextAsync($"{_root}/m1/manifest.json", manifest, Cancel);
            await SaveAsync();
            await SaveAsync();
            await FailsAsync("m1", TaskOf(DataAction.Verify), error);
        }

        Assert.Null(await restic.ExpireAsync(TimeSpan.FromDays(1)));
        Assert.Equal(3, (await restic.OpenAsync(mayCreate: false)).Length);

        Task SaveAsync() => restic.SaveAsync(
            new("", DateTimeOffset.UnixEpoch.AddDays(restic.Snapshots!.Length), 1, 1, 5, default),
            $"{_root}/m1",
            ["manifest.json", "db"],
            rereads: false);
    }

    [Fact]
    public async Task A_silent_store_ends_the_wait()
    {
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        byte[] secret = Encoding.UTF8.GetBytes($"RESTIC_REPOSITORY=rest:http://{silent.LocalEndpoint}/\nRESTIC_PASSWORD=opensesame");
        var failure = await Assert.ThrowsAsync<IOException>(() => NewRestic(secret, stallSeconds: 1).OpenAsync(mayCreate: true));
        Assert.Contains("has not answered", failure.Message, StringComparison.Ordinal);
    }

    private static DataTask TaskOf(DataAction action) => new("1", action, "db.service", ["state:db", "state:wal"])
    {
        Secret = "vault",
        Pause = TimeSpan.FromSeconds(30),
        Keep = BackupSettings.DefaultKeep,
        MayCreate = true,
    };

    private Restic NewRestic(byte[] secret, int stallSeconds = 60)
    {
        PeerFiles.Command("restic");
        return new(new("vault", secret, "db.service"), $"{_root}/cache", TimeProvider.System, Cancel)
        {
            StallTimeout = TimeSpan.FromSeconds(stallSeconds),
        };
    }

    private string[] PathsOn(string machine) => [$"{_root}/{machine}/db", $"{_root}/{machine}/wal"];

    private void Fill(string machine, string text) =>
        Array.ForEach(PathsOn(machine), path => File.WriteAllText($"{Directory.CreateDirectory(path).FullName}/file", text));

    private async Task<DataResult> RunAsync(string machine, DataTask task)
    {
        var result = await TryAsync(machine, task);
        Assert.True(result.Error is null, result.Error);
        return result;
    }

    private async Task FailsAsync(string machine, DataTask task, string expected)
    {
        string error = (await TryAsync(machine, task)).Error ?? "it has succeeded";
        Assert.True(error.Contains(expected, StringComparison.Ordinal), error);
    }

    private Task<DataResult> TryAsync(string machine, DataTask task)
    {
        PeerFiles.Command("restic");
        var order = new WorkOrder(task, $"{_root}/{machine}/state") { Paths = PathsOn(machine), Secret = Secret };
        return new DataWork(Directory.CreateDirectory($"{_root}/task").FullName, TimeProvider.System).RunAsync(order, Cancel);
    }
}
