using Coreutil.Fleet.Data.Runs;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Backups;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Engine.Data;

// docs/reference/data-backups.md: the order and the end of each step of a run.
public sealed class DataStagesTests
{
    private static readonly DataRequest _move = new("1", DataRunKind.Move, "db.service") { MachineId = "m3" };
    private static readonly SecretVersion _secret = new("vault", "present");
    private readonly SketchedCluster _fleet = new();

    public DataStagesTests() => _fleet.Add("db", Service("Backup=vault\nBackupPause=7s\nBackupKeep=2d"), on: "m2");

    [Theory]
    [InlineData(DataRunKind.Backup, false, "present", false, false)]
    [InlineData(DataRunKind.Backup, false, "earlier", false, true)]
    [InlineData(DataRunKind.Backup, true, "present", true, true)]
    [InlineData(DataRunKind.Move, true, "present", false, false)]
    public void Only_a_new_secret_or_a_forced_backup_may_create_a_repository(
        DataRunKind kind, bool hasForce, string provenSecret, bool isForced, bool mayCreate)
    {
        var record = _fleet.Begin(_move with { Kind = kind, IsForced = hasForce }, at: DataAction.Backup);

        var task = TaskOf(_fleet.Keep(record with { Secret = new("vault", provenSecret) }))!;

        Assert.Equal((isForced, mayCreate), (task.IsForced, task.MayCreate));
        Assert.Equal(("vault", TimeSpan.FromSeconds(7), TimeSpan.FromDays(2)), (task.Secret, task.Pause, task.Keep));
    }

    [Fact]
    public void The_snapshot_of_another_unit_is_read_with_the_secret_of_that_unit()
    {
        _fleet.Add("live", Service("Backup=production", "live"));

        var record = _fleet.Begin(new("1", DataRunKind.Restore, "db.service") { Source = "live.service" }, at: DataAction.Download);

        Assert.Equal("production", TaskOf(record)!.Secret);
    }

    [Theory]
    [InlineData(DataAction.FinalBackup, "any")]
    [InlineData(DataAction.Download, null)]
    public void An_answer_without_the_final_snapshot_or_with_a_gap_is_a_failure(DataAction action, string? warning)
    {
        var record = _fleet.Begin(_move, action);

        Answer(record.Run!.Current, new() { Warnings = [warning!] });

        Assert.Matches("its answer is damaged", ResultOf(record).Error);
    }

    [Fact]
    public void The_answer_to_an_earlier_run_does_not_count()
    {
        var record = _fleet.Begin(_move, at: DataAction.Install);

        Answer(record.Run!.Current with { Id = "earlier" }, new());

        Assert.IsType<DataVerdict.Wait>(Judge(record));
    }

    [Theory]
    [InlineData(DataRunKind.Backup, DataAction.Backup, DataFault.NoCopy)]
    [InlineData(DataRunKind.Move, DataAction.Backup, DataFault.NoFiles)]
    [InlineData(DataRunKind.Move, DataAction.FinalBackup, DataFault.NoCopy)]
    public void Only_the_first_copy_of_a_move_may_fail(DataRunKind kind, DataAction action, DataFault fault)
    {
        var record = _fleet.Begin(_move with { Kind = kind }, action);

        Answer(record.Run!.Current, new("failed") { Fault = fault });

        Assert.Equal("on m2: failed", ResultOf(record).Error);
    }

    [Fact]
    public void Nothing_is_installed_after_a_user_has_chosen_another_copy()
    {
        var record = _fleet.Begin(_move, at: DataAction.Install);

        _fleet.Choose("db", "m1");

        Assert.Matches("has changed meanwhile", ResultOf(record).Error);
        Assert.Null(TaskOf(record));
    }

    [Theory]
    [InlineData("m2", DataAction.Prepare, false, true)]
    [InlineData("m2", DataAction.Backup, true, false)]
    [InlineData("m1", DataAction.Backup, false, false)]
    public void Of_two_runs_with_a_common_unit_the_further_or_older_one_goes_first(
        string machineId, DataAction laterStep, bool firstWaits, bool laterWaits)
    {
        _fleet.Add("cache", Service("Backup=vault\nMachineOf=db.service", "cache"), machineId);
        var first = _fleet.Begin(_move);
        _fleet.Time.Advance(TimeSpan.FromSeconds(1));

        var later = _fleet.Begin(new("2", DataRunKind.Backup, "cache.service"), laterStep);

        Assert.Equal((firstWaits, laterWaits), (Waits(first), Waits(later)));

        bool Waits(BackupRecord record) =>
            Judge(record) is DataVerdict.Wait wait && wait.Reason.EndsWith("is under way", StringComparison.Ordinal);
    }

    [Fact]
    public void A_failed_download_on_the_target_gets_five_minutes_unless_it_is_final()
    {
        _fleet.Add("db", Service($"Backup=vault\n{SketchedCluster.Download}"), on: "m2");
        var record = _fleet.Begin(_move);
        var order = Assert.Single(new DataStages(record.Run!, _fleet.State).ListPreparations(record, _ => _secret));

        _fleet.Fail(order, isFinal: false);
        Assert.Equal(TimeSpan.FromMinutes(5), Assert.IsType<DataVerdict.Wait>(Judge(record)).Timeout);

        _fleet.Fail(order, isFinal: true);
        Assert.Matches(@"cannot download \(on Machine\(m3", ResultOf(record).Error);
    }

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(true, true)]
    public void A_stop_needs_the_answer_of_the_machine_and_the_end_of_its_states(bool hasAnswered, bool isUnloaded)
    {
        var record = _fleet.Begin(_move, at: DataAction.Stop);
        if (hasAnswered)
        {
            Answer(record.Run!.Current, new());
        }

        if (isUnloaded)
        {
            _fleet.Unpublish("db");
        }

        Assert.Equal(hasAnswered && isUnloaded, Judge(record) is DataVerdict.End);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Only_a_forced_restore_goes_on_without_a_late_machine(bool isForced)
    {
        var record = _fleet.Begin(_move with { Kind = DataRunKind.Restore, IsForced = isForced }, at: DataAction.Stop);

        _fleet.Lose("m2");

        Assert.Equal(isForced, ResultOf(record).Error is null);
    }

    [Fact]
    public void A_unit_may_need_a_second_start_after_a_restore()
    {
        var record = _fleet.Begin(new("1", DataRunKind.Restore, "db.service"), at: DataAction.Start);

        _fleet.Publish(_fleet["db"], "activating", "auto-restart");

        Assert.NotNull(Assert.IsType<DataVerdict.Wait>(Judge(record)).Timeout);
    }

    [Fact]
    public void A_restore_does_not_wait_for_a_unit_whose_peer_was_unloaded()
    {
        _fleet.Add("net", Text("net"), on: "m2");
        _fleet.Add("reader", Service("MachineOf=net.service"), on: "m2");
        var record = _fleet.Begin(new("1", DataRunKind.Restore, "db.service"), at: DataAction.Start);

        _fleet.Unload("net");
        _fleet.Unpublish("reader");

        Assert.Null(ResultOf(record).Error);
    }

    [Theory]
    [InlineData("", "db/inner", "m2", true)]
    [InlineData("", "db", "m3", true)]
    [InlineData("", "db", "m1", false)]
    [InlineData("", "other", "m2", false)]
    [InlineData("Global=true", "db", "m2", false)]
    [InlineData("", "other db", "m2", true)]
    public void A_move_holds_a_new_unit_only_beside_its_copies(string demands, string directory, string machineId, bool isHeld)
    {
        var run = _fleet.Begin(_move, at: DataAction.Download).Run!;

        Assert.Equal(isHeld, run.Holds(_fleet.Add("new", Service(demands, directory)), machineId));
    }

    [Fact]
    public void The_switch_also_outdates_the_directories_inside_the_data()
    {
        _fleet.Add("wal", Service("Sticky=true", "db/wal"), on: "m2");
        var record = _fleet.Begin(_move, at: DataAction.Switch);

        var changes = new DataOutcome(record, _fleet.State, _ => _secret, _fleet.Now).ListSwitches();

        var uses = changes.SelectMany(change => change.Wanted!.Uses).Select(use => $"{use.Unit} {use.Machine} {use.Standing}");
        Assert.Equal(["db.service m2 Older", "db.service m3 Current", "wal.service m2 Older"], uses);
    }

    [Theory]
    [InlineData(DataAction.Backup, "m3", true)]
    [InlineData(DataAction.Download, "m2", false)]
    [InlineData(DataAction.Switch, "m3", false)]
    [InlineData(DataAction.Start, "m3", true)]
    public void A_move_fails_only_with_a_machine_that_it_still_needs(DataAction step, string lost, bool fails)
    {
        var record = _fleet.Begin(_move, step);
        _fleet.Lose(lost);

        Assert.Equal(fails, Judge(record) is DataVerdict.End { Result.Error: not null });
    }

    [Theory]
    [InlineData(DataRunKind.Move, true)]
    [InlineData(DataRunKind.Restore, true)]
    [InlineData(DataRunKind.Backup, false)]
    public void A_deployment_ends_each_run_that_would_stop_units(DataRunKind kind, bool fails)
    {
        var record = _fleet.Begin(_move with { Kind = kind });
        _fleet.AddDeployment(OperationPhase.Running);

        Assert.Equal(fails, ResultOf(record).Error is not null);
    }

    [Theory]
    [InlineData("m2", true)]
    [InlineData("away", false)]
    public void A_run_waits_for_the_chores_of_the_machines_that_answer(string machineId, bool waits)
    {
        var record = _fleet.Begin(new("1", DataRunKind.Verify, "db.service"), at: DataAction.Verify);

        Assert.Equal(waits, TaskOf(record.WithChores([new("0", DataAction.Discard, "db.service", machineId, [])])) is null);
    }

    [Fact]
    public void A_stop_names_and_awaits_each_unit_of_the_group()
    {
        _fleet.Add("reader", Service(""), on: "m2");
        var record = _fleet.Begin(_move, at: DataAction.Stop);
        Answer(record.Run!.Current, new());
        _fleet.Unpublish("db");

        Assert.Equal(["db.service", "reader.service"], TaskOf(record)!.Units);
        Assert.IsType<DataVerdict.Wait>(Judge(record));
    }

    [Fact]
    public void A_move_is_not_done_while_the_old_machine_has_the_unit()
    {
        var record = _fleet.Begin(_move, at: DataAction.Start);
        Assert.Matches("has not left", Assert.IsType<DataVerdict.Wait>(Judge(record)).Reason);

        _fleet.Lose("m2");

        Assert.Matches("forget-machine m2", Assert.IsType<DataVerdict.Wait>(Judge(record)).Reason);
    }

    [Fact]
    public void The_start_gets_the_longest_timeout_of_the_group_and_spares_a_unit_that_was_ill()
    {
        _fleet.Fail(_fleet.Add("ill", Service("DeployTimeoutSec=60"), on: "m2"));
        var slow = _fleet.Add("slow", Service("DeployTimeoutSec=1200"), on: "m2");
        var record = _fleet.Begin(new("1", DataRunKind.Restore, "db.service"), at: DataAction.Start);
        _fleet.Publish(slow, "activating", "start");

        Assert.Equal(TimeSpan.FromMinutes(20), Assert.IsType<DataVerdict.Wait>(Judge(record)).Timeout);
    }

    [Fact]
    public void An_installed_copy_gets_the_generation_after_the_newest_snapshot()
    {
        DataSnapshot[] snapshots = [ScriptedRestic.Snapshot(2) with { Generation = 4 }, ScriptedRestic.Snapshot(1)];

        var record = _fleet.Keep(_fleet.Begin(_move, at: DataAction.Install) with { Snapshots = snapshots });

        Assert.Equal(5, TaskOf(record)!.Generation);
    }

    [Fact]
    public void The_target_is_told_the_last_snapshot_that_the_move_has_made()
    {
        var record = _fleet.Begin(_move, at: DataAction.Download);
        var run = record.Run!;
        foreach (int step in Enumerable.Range(0, run.Done))
        {
            run.Steps[step] = run.Steps[step] with { Result = new() { Snapshot = ScriptedRestic.Snapshot(step) } };
        }

        Assert.Equal(ScriptedRestic.Snapshot(run.Done - 1).Id, TaskOf(record)!.Snapshot);
    }

    [Fact]
    public void A_tied_unit_does_not_get_the_source_or_the_snapshot_of_a_restore()
    {
        _fleet.Add("album", Container("Volume=album:/a", "Backup=own\nMachineOf=db.service"), on: "m2");
        var restore = _move with { Kind = DataRunKind.Restore, Source = "live.service", Snapshot = "0123abcd" };

        var task = new DataTasks(_fleet.State, _ => _secret).OrderOf(_fleet.Begin(restore, at: DataAction.Check).Run!).Task;

        Assert.True(task is { Secret: "own", Source: null, Snapshot: null, Image: "images.invalid/any" });
    }

    [Theory]
    [InlineData("gone.service", "former")]
    [InlineData("foreign.service", "vault")]
    public void A_source_that_is_no_unit_is_read_with_its_last_secret_or_with_that_of_the_target(string source, string secret)
    {
        _fleet.Keep(new("gone.service") { Secret = new("former", "1") });

        var record = _fleet.Begin(new("1", DataRunKind.Restore, "db.service") { Source = source }, at: DataAction.Download);

        Assert.Equal(secret, TaskOf(record)!.Secret);
    }

    [Theory]
    [InlineData(DataAction.Check, false)]
    [InlineData(DataAction.Stop, true)]
    [InlineData(DataAction.Switch, true)]
    [InlineData(DataAction.Start, false)]
    public void A_move_holds_a_tied_unit_without_data_from_the_stop_to_the_switch(DataAction step, bool isHeld)
    {
        var web = _fleet.Add("web", Text("web", "MachineOf=db.service"), on: "m2");

        Assert.Equal(isHeld, _fleet.Begin(_move, step).Run!.Holds(web, "m2"));
    }

    private DataVerdict Judge(BackupRecord record) => new DataStages(record.Run!, _fleet.State).Judge(record);

    private DataResult ResultOf(BackupRecord record) => Assert.IsType<DataVerdict.End>(Judge(record)).Result;

    private DataTask? TaskOf(BackupRecord record) =>
        new DataStages(record.Run!, _fleet.State).ListPreparations(record, _ => _secret).SingleOrDefault()?.Task;

    private void Answer(DataStep step, DataResult result)
    {
        var order = DataTasks.OrderOf(step);
        _fleet.Note(order.Name, order.Machine, new(order.Ticket, "", IsFinal: false) { Result = result });
    }
}
