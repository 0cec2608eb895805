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
    public async Task A_writer_that_does_not_freeze_in_time_is_thawed_without_a_snapshot()
    {
        string group = NewGroup("cgroup.freeze", "0");
        File.WriteAllText($"{group}/cgroup.events", "populated 1\nfrozen 0\n");
        var saving = SaveAsync(_store.OrderOf(_paused) with { Groups = [group] });
        await _store.Time.UntilAwaitedAsync(TimeSpan.FromMilliseconds(1));
        Assert.Equal(("1", true), (File.ReadAllText($"{group}/cgroup.freeze"), Folder.IsPausing));

        _store.Time.Advance(_paused.Pause);

        await FailsAsync(saving.Soon(), "longer than BackupPause=5s");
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
        await ContinueAsync(Snapshot(1));
        File.WriteAllText(CopyMark.PathOf(_store.OrderOf(_live)), "{");

        await FailsAsync(SaveAsync(_live), "snapshots of other files");
        Assert.Equal(2, (await SaveAsync(_live with { IsForced = true })).Snapshot!.Generation);
    }

    [Fact]
    public async Task A_snapshot_is_the_newest_also_after_the_clock_was_set_back()
    {
        var future = Snapshot(day: 50_000);
        await ContinueAsync(future);

        Assert.True((await SaveAsync(_live)).Snapshot!.Time > future.Time);
    }

    [Theory]
    [InlineData(DataAction.Backup, "--parent=00000004", true)]
    [InlineData(DataAction.FinalBackup, "--force", false)]
    public async Task The_final_backup_reads_each_file_again_and_spends_no_time_on_expiry(DataAction action, string flag, bool expires)
    {
        await ContinueAsync(Snapshot(4), Snapshot(3), Snapshot(2));

        await SaveAsync(_live with { Action = action });

        Assert.Matches(flag, _store.Calls);
        Assert.Equal(expires, _store.Calls.Contains("forget --prune 00000002 --", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_failed_expiry_is_a_warning_and_its_snapshots_stay_listed()
    {
        await ContinueAsync(Snapshot(4), Snapshot(3), Snapshot(2));
        _store.On("forget", "exit 1");

        var result = await SaveAsync(_live);

        Assert.Matches("expired snapshots stay", result.Warnings[^1]);
        Assert.Equal(4, _store.Restic.Snapshots!.Length);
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
    public async Task A_failure_of_restic_is_reported_with_its_cause_and_without_the_password(string command, string script, string error)
    {
        _store.On("init", "");
        _store.On(command, script);

        await FailsAsync(SaveAsync(_live), error);
    }

    [Fact]
    public async Task The_lock_of_a_killed_restic_is_removed()
    {
        _store.On("unlock", $": >{_store.Root}/free");
        _store.On("backup", $"[ -f {_store.Root}/free ] || {{ echo already locked >&2; exit 1; }}; {Saves}");

        Assert.Equal("0123abcd", (await SaveAsync(_live)).Snapshot!.Id);
        Assert.DoesNotMatch("remove-all", _store.Calls);
    }

    private string NewGroup(string file, string text)
    {
        string group = Directory.CreateDirectory($"{_store.Root}/group").FullName;
        File.WriteAllText($"{group}/{file}", text);
        return group;
    }

    /// <summary>Makes these the earlier snapshots of the present copy.</summary>
    private async Task ContinueAsync(params DataSnapshot[] snapshots)
    {
        string? identity = await new FileTools(_store.Time, Cancel).IdentifyAsync(_store.Data);
        new CopyMark(Generation: 1, new() { ["state:db"] = identity! }).Write(CopyMark.PathOf(_store.OrderOf(_live)));
        _store.Lists(snapshots);
    }

    private Task<DataResult> SaveAsync(DataTask task) => SaveAsync(_store.OrderOf(task));

    private Task<DataResult> SaveAsync(WorkOrder order) => new Saving(order, Folder, _store.Restic, _store.Time, Cancel).RunAsync();
}
