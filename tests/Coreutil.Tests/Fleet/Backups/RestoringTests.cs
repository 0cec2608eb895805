using System.Text.Json;
using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Jobs.Backups;
using static Coreutil.Tests.Fleet.Backups.ScriptedRestic;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data-backups.md, "Restore".
public sealed class RestoringTests : IDisposable
{
    private static readonly DataTask _check = new("1", DataAction.Check, "db.service", ["state:db"]);
    private static readonly DataTask _download = _check with { Action = DataAction.Download };
    private static readonly Manifest _manifest = new("db.service", 1, MachineEngine.Processor, true, [new("state:db", "db", 1, 5)]);
    private readonly ScriptedRestic _store = new();

    public RestoringTests()
    {
        _store.Lists(Snapshot(1), Snapshot(2));
        Offer(_manifest);
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private string Side => FileTools.SideOf(_store.Data);

    private string Content => File.ReadAllText($"{_store.Data}/file");

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData(null, "00000002")]
    [InlineData("00000001ffff", "00000001")]
    public async Task The_newest_snapshot_is_taken_unless_one_is_named(string? named, string taken) =>
        Assert.Equal(taken, (await ReadAsync(_check with { Snapshot = named })).Snapshot!.Id);

    [Fact]
    public async Task A_snapshot_without_a_cluster_is_proven_but_restored_only_by_a_choice()
    {
        using var store = new ScriptedRestic(owner: new(["a"]));
        var restore = _download with { Owner = store.Restic.Owner };
        var proof = restore with { Action = DataAction.Verify };
        store.Lists(Snapshot(1), Snapshot(2));

        await FailsAsync(ChooseAsync(restore), "name no cluster.*--snapshot 00000002 ");
        await FailsAsync(ChooseAsync(proof with { Options = new() { Path = "/file" } }), "--snapshot 00000002 ");
        Assert.Equal("00000002", (await ChooseAsync(proof)).Snapshot.Id);
        Assert.Equal("00000001", (await ChooseAsync(restore with { Snapshot = "00000001" })).Snapshot.Id);
        Assert.Equal("00000002", (await ChooseAsync(restore with { Options = new() { Cluster = DataSnapshot.Untagged } })).Snapshot.Id);
        Assert.Matches("00000002 names no cluster", Assert.Single((await ChooseAsync(restore with { FollowsChoice = true })).Warnings));

        Task<SnapshotChoice> ChooseAsync(DataTask task) => SnapshotChoice.MakeAsync(task, store.Restic);
    }

    [Theory]
    [InlineData("old", false)]
    [InlineData("new old", false)]
    [InlineData("old", true)]
    public async Task A_restore_does_not_pass_over_a_later_snapshot_without_a_cluster(string lineage, bool followsChoice)
    {
        using var store = new ScriptedRestic(owner: new(lineage.Split(' ')));
        var recovery = _download with { Owner = store.Restic.Owner, FollowsChoice = followsChoice };
        store.Lists(Snapshot(1), Snapshot(2) with { Cluster = "old" });
        Assert.Equal("00000002", (await SnapshotChoice.MakeAsync(recovery, store.Restic)).Snapshot.Id);

        store.Lists(Snapshot(2) with { Cluster = "old" }, Snapshot(3), Snapshot(4));

        await FailsAsync(SnapshotChoice.MakeAsync(recovery, store.Restic), "--snapshot 00000004 .*, or --snapshot 00000002 ");
        Assert.Equal("00000004", (await SnapshotChoice.MakeAsync(recovery with { Snapshot = "00000004" }, store.Restic)).Snapshot.Id);
    }

    [Fact]
    public async Task No_other_snapshot_takes_the_place_of_a_missing_one() =>
        await FailsAsync(ReadAsync(_download with { Snapshot = "00000003" }), "has no snapshot 00000003");

    [Theory]
    [InlineData(1L << 60, 1)]
    [InlineData(1, 1L << 48)]
    public async Task The_disk_needs_room_for_the_bytes_and_a_block_for_each_file(long bytes, long files)
    {
        _store.Lists(Snapshot(1) with { Bytes = bytes, Files = files });

        await FailsAsync(ReadAsync(_check), "make room");
    }

    [Fact]
    public async Task Holes_need_no_room_if_restic_can_make_them()
    {
        _store.Lists(Snapshot(1) with { Bytes = 1L << 60, Holes = 1L << 60 });
        _store.On("restore", "");
        await FailsAsync(ReadAsync(_check), "make room");

        Offer(_manifest);
        await ReadAsync(_download);

        Assert.Matches("--verify .* --sparse", _store.Calls);
    }

    [Fact]
    public async Task Another_image_another_processor_and_a_missing_directory_are_named()
    {
        Offer(_manifest with { Image = "postgres:15", Architecture = "riscv64" });

        var result = await ReadAsync(_check with { Data = ["state:db", "state:wal"], Image = "postgres:17" });

        Assert.Matches("lacks state:wal.*postgres:15.*riscv64", string.Join(' ', result.Warnings));
    }

    [Fact]
    public async Task Only_a_snapshot_of_live_files_may_differ_from_its_manifest()
    {
        var larger = _manifest with { Entries = [new("state:db", "db", 1, 6)] };
        Offer(larger);
        await FailsAsync(ReadAsync(_download), "its manifest says 1 with 6");

        Offer(larger with { IsExact = false });
        Assert.Empty((await ReadAsync(_download)).Warnings);
    }

    [Fact]
    public async Task A_link_in_the_snapshot_does_not_lead_out_of_the_download()
    {
        Offer(_manifest with { Entries = [new("state:db", "link/db", 1, 7)] }, $"ln -s {_store.Root} link");

        await FailsAsync(ReadAsync(_download), "the snapshot lacks link/db");
    }

    [Fact]
    public async Task The_earlier_files_stay_private_and_outlast_a_clean_up()
    {
        await ReadAsync(_download);
        Assert.Equal("present", Content);

        string aside = Assert.Single((await WorkAsync(DataAction.Install)).SetAside);
        await WorkAsync(DataAction.Discard);

        Assert.Equal(("saved", "present"), (Content, File.ReadAllText($"{aside}/file")));
        Assert.Equal(Disk.Private, File.GetUnixFileMode(Path.GetDirectoryName(Side)!));
    }

    [Fact]
    public async Task In_place_the_check_reads_everything_and_only_the_download_deletes()
    {
        var inPlace = new DataOptions { IsInPlace = true };
        _store.On("ls", """echo '{"type":"file","path":"/db/file","size":4}'""");
        await FailsAsync(ReadAsync(_check with { Options = inPlace }), "its manifest says 1 with 5");
        Assert.Matches("dump .* 00000002 /\n", _store.Calls);
        Assert.Equal("present", Content);

        await ReadAsync(_download with { Options = inPlace });

        Assert.Empty((await WorkAsync(DataAction.Install)).SetAside);
        Assert.Equal("saved", Content);
    }

    [Fact]
    public async Task A_lack_of_room_names_what_was_set_aside_and_hard_links_need_none()
    {
        Directory.CreateDirectory($"{Side}/old-1");
        _store.Lists(Snapshot(1) with { Bytes = 1L << 60 });
        await FailsAsync(ReadAsync(_download), "old-1.*--in-place");

        _store.Lists(Snapshot(1) with { Bytes = 1L << 60, Linked = (1L << 60) - 5 });
        Assert.NotNull((await ReadAsync(_download)).Snapshot);
    }

    [Theory]
    [InlineData("00000001", true)]
    [InlineData("00000009", false)]
    public async Task A_failed_verification_counts_against_the_store_unless_the_user_has_mistyped(string snapshot, bool counts)
    {
        _store.On("restore", "exit 1");

        var result = await _store.WorkAsync(_store.OrderOf(_check with { Action = DataAction.Verify, Snapshot = snapshot }));

        Assert.Equal((true, counts), (result.Error is not null, result.Check?.Error is not null));
    }

    [Fact]
    public async Task A_lost_newest_snapshot_fails_the_proof_and_lets_no_restore_delete_files()
    {
        var task = _download with { LastSnapshot = Snapshot(3) };
        var verify = _store.OrderOf(task with { Action = DataAction.Verify });
        const string Loss = "has lost its newest snapshot, 00000003";

        await FailsAsync(ReadAsync(task with { Action = DataAction.Check, Options = new() { IsInPlace = true } }), Loss);
        Assert.Matches(Loss, Assert.Single((await ReadAsync(task)).Warnings));
        Assert.Matches(Loss, (await _store.WorkAsync(verify)).Check!.Error);
        _store.Lists();
        Assert.Matches(Loss, (await _store.WorkAsync(verify)).Check!.Error);
    }

    [Fact]
    public async Task Unknown_files_that_are_displaced_by_force_get_a_warning() =>
        Assert.Matches("does not know", (await ReadAsync(_check with { Bounds = new() { NewData = ["state:db"] } })).Warnings[0]);

    [Fact]
    public async Task A_file_can_be_fetched_from_a_snapshot_that_has_lost_its_manifest()
    {
        _store.On("dump", "echo 'Fatal: cannot dump file: id 539c88cf not found in repository' >&2; exit 1");
        _store.On("restore", "mkdir -p ${6#*=}/state/db; printf saved >${6#*=}/state/db/file");
        var options = new DataOptions { Path = "file", Into = $"{_store.Root}/out" };

        Assert.Null((await _store.WorkAsync(_store.OrderOf(_check with { Action = DataAction.Verify, Options = options }))).Error);

        Assert.Equal("saved", File.ReadAllText($"{options.Into}/file"));
    }

    [Fact]
    public async Task A_discarded_download_leaves_nothing()
    {
        await ReadAsync(_download);

        Assert.Null((await WorkAsync(DataAction.Discard)).Error);

        Assert.Empty(Directory.GetFileSystemEntries(Side));
    }

    [Fact]
    public async Task The_files_stay_in_place_if_the_download_has_vanished()
    {
        await ReadAsync(_download);
        Directory.Delete($"{Side}/{DataWork.Staged}", recursive: true);

        Assert.Matches("the download is gone", (await WorkAsync(DataAction.Install)).Error);
        Assert.Equal("present", Content);
    }

    [Fact]
    public async Task A_loop_of_links_is_an_error()
    {
        File.CreateSymbolicLink($"{_store.Root}/loop", "loop");

        await FailsAsync(new FileTools(_store.Time, Cancel).ResolveAsync($"{_store.Root}/loop", links: 38), "part of a loop");
    }

    [Theory]
    [InlineData("/proc", true)]
    [InlineData("/pro", false)]
    public void A_mount_point_cannot_be_replaced(string path, bool isFixed) => Assert.Equal(isFixed, FileTools.WhyFixed(path) is not null);

    [Theory]
    [InlineData("db", 2, "its manifest says 2 with 5")]
    [InlineData("missing", 1, "the snapshot lacks missing")]
    [InlineData("../../../db", 1, "the snapshot lacks")]
    public async Task A_verification_checks_each_entry_of_the_manifest(string path, int files, string error)
    {
        Offer(_manifest with { Entries = [.. _manifest.Entries, new("state:wal", path, files, 5)] });

        Assert.Matches(error, (await WorkAsync(DataAction.Verify)).Error);
    }

    [Fact]
    public async Task A_verification_trusts_no_cache_and_leaves_no_files()
    {
        Assert.Null((await WorkAsync(DataAction.Verify)).Error);

        Assert.Matches(@"--verify --cache-dir=\S+/scratch/\S+ --target=\S+ 00000002", _store.Calls);
        Assert.Empty(Directory.GetFileSystemEntries(Side));
    }

    [Theory]
    [InlineData("dump", "echo '{'")]
    [InlineData("dump", "echo null")]
    [InlineData("snapshots", "echo '[]'")]
    public async Task A_check_fails_without_a_snapshot_or_its_manifest(string command, string script)
    {
        _store.On(command, script);

        Assert.NotNull((await WorkAsync(DataAction.Check)).Error);
    }

    [Theory]
    [InlineData(DataAction.Verify, "db.service", null, 2)]
    [InlineData(DataAction.Check, "db.service", null, null)]
    [InlineData(DataAction.Download, "staging.service", "db.service", null)]
    public async Task A_result_lists_only_snapshots_that_are_surely_those_of_its_unit(
        DataAction action, string unit, string? source, int? listed)
    {
        var result = await _store.WorkAsync(_store.OrderOf(_check with { Action = action, Unit = unit, Source = source }));

        Assert.Null(result.Error);
        Assert.Equal(listed, result.Snapshots?.Length);
    }

    [Theory]
    [InlineData(DataAction.Check, "is a mount point")]
    [InlineData(DataAction.Download, "is a mount point")]
    [InlineData(DataAction.Verify, "has no snapshot")]
    public async Task A_restore_onto_a_mount_point_is_refused_before_it_reads_the_store(DataAction action, string error)
    {
        _store.Lists();
        var order = _store.OrderOf(_check with { Action = action }) with { Paths = [_store.Data, "/proc"] };

        await FailsAsync(new Restoring(order, _store.Restic, new(_store.Time, Cancel)).RunAsync(), error);
    }

    [Fact]
    public async Task A_second_installation_changes_nothing_and_the_copy_has_its_new_generation()
    {
        var order = _store.OrderOf(_check with { Action = DataAction.Install, Generation = 4 });
        await ReadAsync(_download);
        await _store.WorkAsync(order);

        Assert.True(await _store.WorkAsync(order) is { Error: null, SetAside: [] });

        Assert.Equal(("saved", 4), (Content, (await WorkAsync(DataAction.Backup)).Snapshot!.Generation));
    }

    [Fact]
    public async Task Each_directory_of_the_snapshot_is_installed_and_one_that_it_lacks_stays()
    {
        string[] paths = [_store.Data, Directory.CreateDirectory($"{_store.Root}/empty").FullName, $"{_store.Root}/new/absent"];
        var order = _store.OrderOf(_download with { Data = ["state:db", "state:a", "state:b"] }) with { Paths = paths };
        ManifestEntry[] entries = [new("state:b", "b", 1, 1), new("state:a", "/a", 1, 1)];
        Offer(_manifest with { Entries = entries }, "mkdir a b; printf a >a/file; printf b >b/file");
        await _store.WorkAsync(order);

        var result = await _store.WorkAsync(order with { Task = order.Task with { Action = DataAction.Install } });

        Assert.True(result is { Error: null, SetAside: [] }, result.Error);
        Assert.Equal(["present", "a", "b"], paths.Select(path => File.ReadAllText($"{path}/file")));
    }

    [Fact]
    public async Task A_failed_download_leaves_no_earlier_one_to_install()
    {
        await ReadAsync(_download);
        _store.On("restore", "exit 1");
        await WorkAsync(DataAction.Download);

        Assert.Matches("the download is gone", (await WorkAsync(DataAction.Install)).Error);
        Assert.Equal("present", Content);
    }

    [Fact]
    public async Task The_link_and_the_scratch_directory_of_another_user_are_not_trusted()
    {
        Assert.SkipUnless(Environment.IsPrivilegedProcess, "only root can give a file away");
        string link = File.CreateSymbolicLink($"{_store.Root}/link", "db").FullName;
        Directory.CreateDirectory($"{Side}/{DataWork.Staged}");
        await new Tool("chown", Eventually.Timeout, _store.Time).RunAsync(["-h", "1", link, Path.GetDirectoryName(Side)!], Cancel);
        var files = new FileTools(_store.Time, Cancel);

        await FailsAsync(files.ResolveAsync($"{link}/file"), "belongs to the user 1");
        await FailsAsync(files.CreateSideAsync(_store.Data), "belongs to the user 1");
        await FailsAsync(files.RemoveBesideAsync(_store.Data, DataWork.Staged), "belongs to the user 1");
    }

    private void Offer(Manifest manifest, string fill = "printf saved >db/file")
    {
        string print = $"echo '{JsonSerializer.Serialize(manifest, WorkJson.Default.Manifest)}'";
        string scratch = $"{Side}/{DataWork.Scratch}";
        _store.On("dump", print);
        _store.On("restore", $"""
            [ $2 != --help ] || exec echo --sparse
            mkdir -p {scratch}/db && cd {scratch} && {print} >manifest.json && {fill}
            """);
    }

    private Task<DataResult> ReadAsync(DataTask task) =>
        new Restoring(_store.OrderOf(task), _store.Restic, new(_store.Time, Cancel)).RunAsync();

    private Task<DataResult> WorkAsync(DataAction action) => _store.WorkAsync(_store.OrderOf(_check with { Action = action }));
}
