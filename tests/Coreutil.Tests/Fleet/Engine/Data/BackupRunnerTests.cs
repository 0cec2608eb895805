using Coreutil.Fleet.Data.Runs;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Runners;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Engine.Data;

// docs/reference/data-backups.md: which runs the engine begins, and which it gives up.
public sealed class BackupRunnerTests
{
    private readonly SketchedCluster _fleet = new();
    private readonly Steadiness _timers;

    public BackupRunnerTests()
    {
        _fleet.Add("db", Service("Backup=vault"), on: "m2");
        _timers = new(_fleet.Time);
    }

    [Fact]
    public void Each_machine_backs_up_the_one_unit_that_has_waited_longest()
    {
        _fleet.Add("wiki", Service("Backup=vault", "wiki"), on: "m2");
        _fleet.Add("mail", Service("Backup=vault", "mail"), on: "m3");
        _fleet.Keep(new("db.service") { LastRun = _fleet.Now.AddHours(-1) });
        _fleet.Keep(new("wiki.service") { LastRun = _fleet.Now.AddHours(-2) });

        Assert.Equal(["mail.service", "wiki.service"], ListBegun());
    }

    [Fact]
    public void No_backup_begins_on_the_target_of_a_move()
    {
        _fleet.Add("mail", Service("Backup=vault", "mail"), on: "m3");
        _fleet.Begin(new("1", DataRunKind.Move, "db.service") { MachineId = "m3" });

        Assert.Empty(ListBegun());
    }

    [Theory]
    [InlineData(9, false)]
    [InlineData(11, true)]
    public void A_unit_that_stays_ill_gets_its_backup_ten_minutes_late(int minutes, bool begins)
    {
        _fleet.Publish(_fleet["db"], "failed", "failed");
        _fleet.Keep(new("db.service") { OwedSince = _fleet.Now.AddMinutes(-minutes) });

        Assert.Equal(begins, ListBegun().Length > 0);
    }

    [Fact]
    public void A_backup_that_keeps_failing_is_still_tried_each_hour()
    {
        _fleet.Keep(new("db.service") { Error = "away", Failures = 20, LastRun = _fleet.Now.AddHours(-1) });

        Assert.Equal(["db.service"], ListBegun());
    }

    [Fact]
    public void An_unloaded_unit_owes_no_backup()
    {
        var record = _fleet.Keep(new("db.service") { OwedSince = _fleet.Now.AddDays(-1), Error = "away" });

        _fleet.Unload("db");

        Assert.Empty(ListBegun());
        Assert.Null(BackupTimes.FindDelay(_fleet["db"], record, _fleet.Now));
        Assert.Null(BackupTimes.FindFailure(_fleet["db"], record));
    }

    [Fact]
    public async Task A_restore_fails_if_its_unit_is_not_up_in_five_minutes()
    {
        _fleet.Begin(new("1", DataRunKind.Restore, "db.service"), at: DataAction.Start);
        _fleet.Publish(_fleet["db"], "activating", "start");
        await PassAsync();
        Assert.Empty(_fleet.Written.Backups);

        _fleet.Time.Advance(TimeSpan.FromMinutes(5));
        await PassAsync();

        Assert.Matches("is activating", Assert.Single(_fleet.Written.Backups["db.service"].Ended).Error);
    }

    [Fact]
    public async Task A_copy_that_is_the_current_one_again_is_not_marked_as_superseded()
    {
        _fleet.Keep(new("db.service") { Chores = [new("1", DataAction.Supersede, "db.service", "m2", ["state:db"])] });

        var pass = await PassAsync();

        Assert.Empty(pass.Preparations);
        Assert.Empty(_fleet.Written.Backups["db.service"].Chores);
    }

    [Fact]
    public void A_backup_leaves_ten_minutes_to_a_deployment_and_the_earliest_one_wakes_the_engine()
    {
        _fleet.Add("mail", Service("Backup=vault", "mail"), on: "m3");
        _fleet.Keep(new("db.service") { OwedSince = _fleet.Now.AddMinutes(-4) });
        _fleet.AddDeployment(OperationPhase.Running);
        var schedule = new BackupSchedule(_fleet.State, _ => null, _fleet.Now);

        Assert.All(schedule.ListChanges(), record => Assert.Null(record.Run));
        Assert.Equal(_fleet.Now.AddMinutes(6), schedule.NextTime);
    }

    [Fact]
    public void A_stopped_unit_gets_backups_and_its_stand_in_does_not()
    {
        Assert.True(BackupTimes.IsScheduled(_fleet["db"] with { TargetState = TargetState.Loaded }));
        Assert.False(BackupTimes.IsScheduled(StandIn.Of(_fleet["db"], deployment: 1)));
    }

    [Fact]
    public void A_first_backup_that_fails_is_reported() =>
        Assert.NotNull(BackupTimes.FindFailure(_fleet["db"], new("db.service") { Error = "wrong password" }));

    [Fact]
    public void A_record_stays_while_it_has_a_unit_or_a_run()
    {
        _fleet.Keep(new(_fleet.Add("new", Service("Backup=vault", "new")).Name));
        _fleet.Keep(_fleet.Begin(new("1", DataRunKind.Backup, "db.service")) with { Unit = "busy.service" });
        var gone = _fleet.Keep(new("gone.service"));

        Assert.Equal([gone], new BackupSchedule(_fleet.State, _ => null, _fleet.Now).ListUnused());
    }

    [Theory]
    [InlineData(DataAction.Discard, "db.service", "m2", 1)]
    [InlineData(DataAction.Supersede, "gone.service", "m2", 1)]
    [InlineData(DataAction.Supersede, "db.service", "away", 0)]
    public async Task A_chore_stays_until_its_machine_has_answered(DataAction action, string unit, string machineId, int orders)
    {
        _fleet.Keep(new("db.service") { Chores = [new("1", action, unit, machineId, ["state:db"])] });

        Assert.Equal(orders, (await PassAsync()).Preparations.Count);
        Assert.Empty(_fleet.Written.Backups);
    }

    [Fact]
    public async Task The_end_of_one_chore_leaves_the_others()
    {
        var obsolete = new DataStep("1", DataAction.Supersede, "db.service", "m2", ["state:db"]);
        _fleet.Keep(new("db.service") { Chores = [obsolete, obsolete with { Machine = "away" }] });

        await PassAsync();

        Assert.Equal("away", Assert.Single(_fleet.Written.Backups["db.service"].Chores).Machine);
    }

    [Theory]
    [InlineData(DataAction.Switch)]
    [InlineData(DataAction.Start)]
    public async Task A_run_does_not_pass_a_switch_that_the_store_refuses_or_a_start_that_has_not_settled(DataAction step)
    {
        _fleet.Begin(new("1", DataRunKind.Restore, "db.service") { MachineId = "m3" }, step);
        _fleet.Run("db", Service("Backup=vault"), on: "m3");

        Assert.True((await PassAsync()).IsBusy);
        Assert.Empty(_fleet.Written.Backups);
    }

    [Theory]
    [InlineData(0, 2)]
    [InlineData(7, 0)]
    public async Task A_step_of_a_tied_unit_ends_only_if_its_record_is_written(int revision, int written)
    {
        _fleet.Add("album", Service("Backup=vault\nMachineOf=db.service", "album"), on: "m2");
        _fleet.Keep(new("album.service", revision));
        _fleet.Begin(new("1", DataRunKind.Restore, "db.service") { MachineId = "m3" }, at: DataAction.Backup);
        _fleet.Lose("m3");

        await PassAsync();

        Assert.Equal(written, _fleet.Written.Backups.Count);
    }

    [Fact]
    public void A_unit_on_a_silent_machine_holds_no_other_backup_up()
    {
        _fleet.Add("mail", Service("Backup=vault", "mail"), on: "m3");
        _fleet.Keep(new("db.service") { OwedSince = _fleet.Now.AddHours(-1) });
        _fleet.Lose("m2");

        Assert.True(ListChanges() is [{ Unit: "db.service", Run: null }, { Unit: "mail.service", Run: not null }]);
    }

    private BackupRecord[] ListChanges() => new BackupSchedule(_fleet.State, _ => null, _fleet.Now).ListChanges();

    private string[] ListBegun() => [.. ListChanges().Where(record => record.Run is not null).Select(record => record.Unit)];

    private async Task<OperationPass> PassAsync()
    {
        _timers.BeginPass(sight: 1);
        var pass = new OperationPass(_fleet.State, new(_fleet.Registry), _timers);
        new BackupRunner(_fleet.Writer, _fleet.Time).Continue(pass);
        await pass.WriteAsync(TestContext.Current.CancellationToken);
        return pass;
    }
}
