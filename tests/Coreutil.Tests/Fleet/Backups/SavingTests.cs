using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs.Backups;
using static Coreutil.Tests.Fleet.Backups.ScriptedRestic;

namespace Coreutil.Tests.Fleet.Backups;

// docs/reference/data-backups.md, "Backup". Directories stand for the cgroups of the writers.
public sealed class SavingTests : IDisposable
{
    private static readonly DataTask _live = new("1", DataAction.Backup, "db.service", ["state:db"]) { Keep = TimeSpan.FromDays(1) };
    private static readonly DataTask _paused = _live with { Pause = TimeSpan.FromSeconds(5) };
    private readonly ScriptedRestic _store = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private WorkFolder Folder => new(_store.Root);

    public void Dispose() => _store.Dispose();

    [Theory]
    [InlineData("THAWED")]
    [InlineData("FROZEN")]
    public async Task The_copy_is_uploaded_when_the_writer_is_as_it_was_before(string state)
    {
        string group = NewGroup("freezer.state", state);
        _store.On("backup", $"cat state/db/file {group}/freezer.state >{_store.Root}/seen; {Saves}");

        await SaveAsync(_store.OrderOf(_paused) with { Groups = [group] });

        Assert.Equal($"present{state}", File.ReadAllText($"{_store.Root}/seen"));
        Assert.False(Folder.IsPausing);
    }

    [Fact]
    public async Task Other_files_do_not_displace_the_snapshots_that_name_no_cluster()
    {
        _store.Lists(Snapshot(1));

        var result = await _store.WorkAsync(_store.OrderOf(_live with { Owner = new(["a"]) }));

        Assert.Matches("has snapshots of other files", result.Error);
        Assert.DoesNotMatch("backup ", _store.Calls);
    }

    [Fact]
    public async Task A_writer_that_does_not_freeze_in_time_is_thawed_without_a_snapshot()
    {
        string group = NewGroup("cgroup.freeze", "0");
        File.WriteAllText($"{group}/cgroup.events", "populated 1\nfrozen 0\n");
        var saving = SaveAsync(_store.OrderOf(_paused) with { Groups = [group, NewGroup("freezer.state", "THAWED")] });
        await _store.Time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(1));
        Assert.Equal(("1", true), (File.ReadAllText($"{group}/cgroup.freeze"), Folder.IsPausing));

        _store.Time.Advance(_paused.Pause);

        await FailsAsync(saving.Soon(), "longer than BackupPause=5s");
        Assert.True(saving.Exception!.InnerException is DataFaultException { ExceedsPause: true });
        Assert.Equal("0", File.ReadAllText($"{group}/cgroup.freeze"));
    }

    [Theory]
    [InlineData(" --thaw", 0)]
    [InlineData("", 1)]
    public async Task The_next_process_thaws_what_a_killed_task_has_left_although_one_unit_is_gone(string flag, int code)
    {
        string group = NewGroup("freezer.state", "FROZEN");
        File.WriteAllLines(Folder.FrozenFile, [$"{_store.Root}/gone", group]);

        var run = await ProgramRun.OfAsync($"data-task {Folder.Location}{flag}");

        Assert.Equal((code, "THAWED"), (run.Code, File.ReadAllText($"{group}/freezer.state")));
    }

    [Fact]
    public async Task Nothing_is_copied_beside_a_writer_that_cannot_be_frozen()
    {
        var order = _store.OrderOf(_paused) with { FreezeError = "no cgroup" };

        var failure = await Assert.ThrowsAsync<DataFaultException>(() => SaveAsync(order));

        Assert.Equal((DataFault.NoCopy, "no cgroup"), (failure.Fault, failure.Message));
    }

    [Theory]
    [InlineData("store", "would back up itself")]
    [InlineData("missing", "does not exist")]
    [InlineData("store/db.service", "would back up itself")]
    public async Task Data_must_exist_outside_of_its_repository(string directory, string reason) =>
        await FailsAsync(SaveAsync(_store.OrderOf(_live) with { Paths = [$"{_store.Root}/{directory}"] }), reason);

    [Fact]
    public async Task Empty_data_needs_force_only_once()
    {
        File.Delete($"{_store.Data}/file");
        Assert.Equal(DataFault.NoFiles, (await Assert.ThrowsAsync<DataFaultException>(() => SaveAsync(_live))).Fault);

        _store.Lists((await SaveAsync(_live with { IsForced = true })).Snapshot!);

        Assert.NotNull((await SaveAsync(_live)).Snapshot);
    }

    [Fact]
    public async Task A_copy_with_a_damaged_mark_needs_force_and_begins_a_generation()
    {
        Continue(Snapshot(1));
        File.WriteAllText(CopyMark.PathOf(_store.OrderOf(_live)), "{");

        await FailsAsync(SaveAsync(_live), "snapshots of other files");
        Assert.Equal(2, (await SaveAsync(_live with { IsForced = true })).Snapshot!.Generation);
    }

    [Theory]
    [InlineData(1, 1)]
    [InlineData(365 * 24 * 60, 2)]
    public async Task A_snapshot_is_the_newest_also_after_the_clock_was_set_back(int minutes, int generation)
    {
        var now = _store.Time.GetUtcNow();
        var future = Snapshot(day: 1) with { Time = now.AddMinutes(minutes) };
        Continue(future);

        var saved = (await SaveAsync(_live)).Snapshot!;

        Assert.Equal(saved, _store.Restic.Snapshots!.MaxBy(one => (one.Generation, one.Time)));
        Assert.Equal(generation, saved.Generation);
        Assert.InRange(saved.Time, now, now.AddMinutes(2));
        Assert.Equal(generation, CopyMark.Find(_store.OrderOf(_live))!.Generation);
    }

    [Theory]
    [InlineData(DataAction.Backup, "--parent=00000004", true)]
    [InlineData(DataAction.FinalBackup, "--force", false)]
    public async Task The_final_backup_reads_each_file_again_and_spends_no_time_on_expiry(DataAction action, string flag, bool expires)
    {
        Continue(Snapshot(4), Snapshot(3), Snapshot(2));

        await SaveAsync(_live with { Action = action });

        Assert.Matches(flag, _store.Calls);
        Assert.Equal(expires, _store.Calls.Contains("forget --prune 00000002 --", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_failed_expiry_is_a_warning_and_its_snapshots_stay_listed()
    {
        Continue(Snapshot(4), Snapshot(3), Snapshot(2));
        _store.On("forget", "exit 1");

        var result = await SaveAsync(_live);

        Assert.Matches("expired snapshots stay", result.Warnings[^1]);
        Assert.Equal(4, _store.Restic.Snapshots!.Length);
    }

    [Theory]
    [InlineData(2, 0, true)]
    [InlineData(13, 0, false)]
    [InlineData(2, 5, false)]
    public async Task Only_live_files_may_vanish_and_none_may_be_unreadable(int secondErrno, int pause, bool isSaved)
    {
        const string Error = """{"error":{"Op":"lstat","Err":%d},"during":"archival","item":"/db/a"}\n""";
        _store.On("backup", $"{Saves}; printf '{Error}' 2 {secondErrno} >&2; exit 3");

        var result = await _store.WorkAsync(_store.OrderOf(_live with { Pause = TimeSpan.FromSeconds(pause) }));

        Assert.Equal(isSaved, result.Error is null);
        Assert.DoesNotContain('{', result.Error ?? "");
    }

    [Fact]
    public async Task In_a_damaged_repository_the_snapshot_is_read_back_and_none_expires()
    {
        Continue(Snapshot(4), Snapshot(3), Snapshot(2));
        _store.On("dump", "");

        var result = await _store.WorkAsync(_store.OrderOf(_live with { IsStoreDamaged = true }));

        Assert.True(result is { Error: null, Check: null, Snapshots.Length: 4 });
        Assert.Matches("dump .* 0123abcd /", _store.Calls);
    }

    [Fact]
    public async Task A_full_store_loses_its_expired_snapshots_although_the_backup_fails()
    {
        Continue(Snapshot(4), Snapshot(3), Snapshot(2), Snapshot(1));
        _store.On("backup", "echo no space left on device >&2; exit 1");

        await FailsAsync(SaveAsync(_live), "no space left");

        Assert.Matches("forget --prune 00000001 --", _store.Calls);
    }

    [Fact]
    public async Task A_snapshot_that_lacks_files_is_taken_back()
    {
        _store.On("backup", $"{Saves}; echo unreadable >&2; exit 3");

        await FailsAsync(SaveAsync(_live), "unreadable");

        Assert.Matches("forget 0123abcd", _store.Calls);
    }

    [Theory]
    [InlineData("backup", "echo done", "did not report a snapshot ID")]
    [InlineData("backup", @"printf 'retry\nFatal: bad opensesame\nmore\n' >&2; exit 1", @"says ""bad \*\*\*""$")]
    [InlineData("snapshots", "echo usage", "did not list the snapshots")]
    [InlineData("snapshots", "echo unable to open config file >&2; exit 1", "--force db.service' begins a new one")]
    [InlineData("backup", """echo '{"message":"no bucket"}' >&2; exit 1""", @"says ""no bucket""$")]
    public async Task A_failure_of_restic_is_reported_with_its_cause_and_without_the_password(string command, string script, string error)
    {
        _store.On("init", "");
        _store.On(command, script);

        await FailsAsync(SaveAsync(_live), error);
    }

    [Fact]
    public async Task A_write_after_the_stop_takes_the_final_snapshot_back()
    {
        Continue(Snapshot(1));
        SetClockBeforeLastWrite();

        await FailsAsync(SaveAsync(_live with { Action = DataAction.FinalBackup }), "has changed after the stop");

        Assert.Matches("forget 0123abcd", _store.Calls);
        Assert.Equal([Snapshot(1)], _store.Restic.Snapshots!);
    }

    [Fact]
    public async Task A_write_during_the_copy_voids_only_a_backup_with_a_pause()
    {
        SetClockBeforeLastWrite();

        await FailsAsync(SaveAsync(_paused), "has changed during the pause");

        Assert.DoesNotMatch("backup --", _store.Calls);
        Assert.NotNull((await SaveAsync(_live)).Snapshot);
    }

    [Theory]
    [InlineData(DataAction.Backup, 5, 1, 16, true)]
    [InlineData(DataAction.Backup, 5, 49, 14, false)]
    [InlineData(DataAction.Backup, 5, 50, 8, true)]
    [InlineData(DataAction.Backup, 0, 1, 16, false)]
    [InlineData(DataAction.FinalBackup, 5, 1, 16, false)]
    public async Task A_database_that_has_shrunk_and_lost_all_its_files_has_begun_anew(
        DataAction action, int pause, int filesBefore, int bytesBefore, bool isRefused)
    {
        Continue(Snapshot(day: 50_000) with { Files = filesBefore, Bytes = bytesBefore });
        HideTheFile();

        var result = await _store.WorkAsync(_store.OrderOf(_live with { Action = action, Pause = TimeSpan.FromSeconds(pause) }));

        Assert.Matches(isRefused ? "has begun anew" : "^$", result.Error ?? "");
    }

    [Fact]
    public async Task A_database_may_shrink_while_it_has_a_file_of_its_last_backup()
    {
        Continue(Snapshot(day: 50_000) with { Bytes = 1000 });

        Assert.NotNull((await SaveAsync(_paused)).Snapshot);
    }

    [Fact]
    public async Task A_restored_copy_may_be_smaller_than_the_snapshots_of_the_generation_before()
    {
        Continue(Snapshot(1) with { Generation = 0, Bytes = 1000 });
        HideTheFile();

        Assert.Equal(1, (await SaveAsync(_paused)).Snapshot!.Generation);
    }

    [Fact]
    public async Task A_forced_backup_of_an_outdated_copy_overtakes_the_later_generations()
    {
        Continue(Snapshot(1) with { Generation = 5 });

        _store.Lists((await SaveAsync(_live with { IsForced = true })).Snapshot!);

        Assert.Equal(6, (await SaveAsync(_live)).Snapshot!.Generation);
    }

    [Fact]
    public async Task Data_whose_files_were_truncated_is_refused_as_empty()
    {
        Continue(Snapshot(1));
        File.WriteAllText($"{_store.Data}/file", "");

        var result = await _store.WorkAsync(_store.OrderOf(_live));

        Assert.Matches("is empty: run 'fleetctl data restore", result.Error);
        Assert.Equal(DataFault.NoFiles, result.Fault);
        Assert.Equal([Snapshot(1)], result.Snapshots!);
    }

    [Theory]
    [InlineData(DataAction.Backup, 0, false, @"/\S+/db /\S+/sto")]
    [InlineData(DataAction.Backup, 5, true, "state/db path/srv/empty")]
    [InlineData(DataAction.FinalBackup, 5, true, @"/\S+/db /\S+/sto")]
    public async Task A_snapshot_has_each_directory_and_a_manifest_of_them(DataAction action, int pause, bool isExact, string paths)
    {
        string empty = Directory.CreateDirectory($"{_store.Root}/sto").FullName;
        var task = new DataTask("1", action, "db.service", ["state:db", "path:/srv/empty"]) { Pause = TimeSpan.FromSeconds(pause) };
        _store.On("backup", $"cp manifest.json {_store.Root}/seen; {Saves}");

        var result = await SaveAsync(_store.OrderOf(task with { Image = "postgres:17" }) with { Paths = [_store.Data, empty] });

        var manifest = Manifest.Parse(File.ReadAllText($"{_store.Root}/seen"));
        Assert.Equal((isExact, "postgres:17"), (manifest.IsExact, manifest.Image));
        Assert.Equal(["state:db 1 7", "path:/srv/empty 0 0"], manifest.Entries.Select(one => $"{one.Data} {one.Files} {one.Bytes}"));
        Assert.Matches($@"--tag=generation=1,\S+,files=1,bytes=7,\S+ -- manifest.json {paths}\n", _store.Calls);
        Assert.Matches("on the same machine", Assert.Single(result.Warnings));
    }

    [Fact]
    public async Task Snapshots_within_the_time_to_keep_do_not_expire()
    {
        Continue(Snapshot(4), Snapshot(3), Snapshot(2), Snapshot(1));

        await SaveAsync(_live with { Keep = _store.Time.GetUtcNow() - Snapshot(3).Time });

        Assert.Matches("forget --prune 00000001 --", _store.Calls);
        Assert.Equal(["0123abcd", "00000004", "00000003", "00000002"], _store.Restic.Snapshots!.Select(one => one.Id));
    }

    [Fact]
    public async Task The_files_behind_a_link_are_copied_with_their_modes_and_no_copy_outlasts_a_failure()
    {
        string link = File.CreateSymbolicLink($"{_store.Root}/link", "db/").FullName;
        File.SetUnixFileMode($"{_store.Data}/file", UnixFileMode.UserRead | UnixFileMode.OtherWrite);
        _store.On("backup", "stat -c %a state/db/file >&2; exit 1");

        var result = await _store.WorkAsync(_store.OrderOf(_paused) with { Paths = [link] });

        Assert.Matches("says \"402\"", result.Error);
        Assert.Equal(DataFault.Other, result.Fault);
        Assert.Empty(Directory.GetFileSystemEntries(FileTools.SideOf(_store.Data)));
    }

    [Theory]
    [InlineData(DataAction.Probe, "unable to open config file", "", "^$")]
    [InlineData(DataAction.Backup, "unable to open config file", "", "^$")]
    [InlineData(DataAction.Verify, "unable to open config file", "", "cannot open the repository")]
    [InlineData(DataAction.Probe, "unable to open config file", "echo denied >&2; exit 1", "denied")]
    [InlineData(DataAction.Probe, "wrong password", "echo exists >&2; exit 1", "wrong password")]
    public async Task Only_a_probe_or_a_backup_creates_a_repository(DataAction action, string listing, string init, string error)
    {
        _store.On("snapshots", $"echo {listing} >&2; exit 1");
        _store.On("init", init);

        var result = await _store.WorkAsync(_store.OrderOf(_live with { Action = action, MayCreate = action == DataAction.Backup }));

        Assert.Matches(error, result.Error ?? "");
    }

    [Fact]
    public async Task One_writer_that_thaws_during_the_copy_voids_it()
    {
        // The group gets events without "frozen 1" as soon as the copy exists.
        string group = NewGroup("freezer.state", "THAWED");
        File.CreateSymbolicLink($"{group}/cgroup.events", $"{FileTools.SideOf(_store.Data)}/{DataWork.Scratch}/state/db/file");
        var order = _store.OrderOf(_paused) with { Groups = [NewGroup("freezer.state", "THAWED"), group] };

        await FailsAsync(SaveAsync(order).Soon(), "was thawed during the pause");
    }

    private void SetClockBeforeLastWrite() =>
        _store.Time.DateError = File.GetLastWriteTimeUtc($"{_store.Data}/file").AddSeconds(-1) - _store.Time.GetUtcNow();

    /// <summary>A hidden file never counts as an old one, so the test needs no file system with times of birth.</summary>
    private void HideTheFile() => File.Move($"{_store.Data}/file", $"{_store.Data}/.file");

    private string NewGroup(string file, string text)
    {
        string group = Directory.CreateDirectory($"{_store.Root}/group-{Guid.NewGuid()}").FullName;
        File.WriteAllText($"{group}/{file}", text);
        return group;
    }

    /// <summary>Makes these the earlier snapshots of the present copy.</summary>
    private void Continue(params DataSnapshot[] snapshots)
    {
        string identity = $"{PlaceIdentity.Of(_store.Data)}";
        new CopyMark(Generation: 1, new() { ["state:db"] = identity }).Write(CopyMark.PathOf(_store.OrderOf(_live)));
        _store.Lists(snapshots);
    }

    private Task<DataResult> SaveAsync(DataTask task) => SaveAsync(_store.OrderOf(task));

    private Task<DataResult> SaveAsync(WorkOrder order) =>
        new Saving(order, Folder, _store.Restic, _store.Time, Cancel) { CanCopyLive = _ => false }.RunAsync();
}
