using Coreutil.Fleet.Data.Runs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry.Data;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Engine.Data;

// docs/reference/data-backups.md: what a restore or move refuses before any unit stops.
public sealed class DataPlannerTests
{
    private static readonly DataRequest _move = new("1", DataRunKind.Move, "db.service") { MachineId = "m3" };
    private readonly SketchedCluster _fleet = new();

    public DataPlannerTests() => _fleet.Add("db", Service("Backup=vault"), on: "m2");

    [Theory]
    [InlineData("Sticky=true\nGlobal=true", "StateDirectory=other\n")]
    [InlineData("", "StateDirectory=other\n")]
    [InlineData("Sticky=true", "")]
    public void A_unit_without_data_of_its_own_gets_no_snapshot(string demands, string settings)
    {
        _fleet.Add("other", Text("other", demands, settings));

        Assert.Matches("keeps no data", Plan(new("1", DataRunKind.Restore, "other.service") { Source = "db.service" }).Refusal);
    }

    [Theory]
    [InlineData("new.service", "has no data yet")]
    [InlineData("unknown.service", "does not exist")]
    public void A_unit_that_has_never_run_has_nothing_to_move(string unit, string refusal)
    {
        _fleet.Add("new", Service("Backup=vault", "new"));

        Assert.Matches(refusal, Plan(new("1", DataRunKind.Move, unit) { Leave = ["m2"] }).Refusal);
    }

    [Fact]
    public void A_unit_away_from_its_current_copy_is_not_backed_up()
    {
        _fleet.Choose("db", "m1");

        Assert.Matches("is not on its current copy", Plan(new("1", DataRunKind.Backup, "db.service")).Refusal);
    }

    [Fact]
    public void Data_stays_if_its_machine_is_not_among_those_to_leave() =>
        Assert.True(Plan(_move with { MachineId = null, Leave = ["m1"] }).Run is { IsOver: true, To: "m2", Steps: [] });

    [Theory]
    [InlineData("", "Type=oneshot\n", "would run again")]
    [InlineData("Conflicts=web.service", "", "tied.service must go there too: found conflict")]
    [InlineData("Replaces=web.service", "", "do not fit there together")]
    [InlineData("Sticky=true", "StateDirectory=db more\n", "has no Backup=")]
    [InlineData("Sticky=true", "StateDirectory=db/inner\n", "^$")]
    [InlineData("Sticky=true", "", "has no Backup=")]
    [InlineData("Once=true", "Type=oneshot\n", "^$")]
    public void A_move_must_suit_each_tied_unit(string demands, string settings, string refusal)
    {
        _fleet.Add("web", Text("web"), on: "m3");
        _fleet.Add("tied", Text("tied", $"MachineOf=db.service\n{demands}", settings), on: "m2");

        Assert.Matches(refusal, Plan(_move).Refusal ?? "");
    }

    [Theory]
    [InlineData(null, false)]
    [InlineData("0123abcd", true)]
    public void Only_a_tied_unit_follows_the_choice_of_a_snapshot(string? snapshot, bool follows)
    {
        _fleet.Add("tied", Text("tied", "MachineOf=db.service\nSticky=true\nBackup=vault", "StateDirectory=more\n"), on: "m2");
        _fleet.Lose("m2");
        var run = Plan(_move with { Kind = DataRunKind.Restore, Snapshot = snapshot, IsForced = true }).Run!;

        Assert.Equal((false, follows), (DownloadOf("db.service").FollowsChoice, DownloadOf("tied.service").FollowsChoice));

        DataTask DownloadOf(string unit)
        {
            int index = Array.FindIndex(run.Steps, step => step.Action == DataAction.Download && step.Unit == unit);
            return new DataTasks(_fleet.State, _ => null).OrderOf(run with { Done = index }).Task!;
        }
    }

    [Fact]
    public void A_silent_machine_is_no_target()
    {
        _fleet.Lose("m3");

        Assert.Matches("does not answer", Plan(_move).Refusal);
    }

    [Theory]
    [InlineData(false, "no worker gets its backups")]
    [InlineData(true, "^$")]
    public void Only_a_member_gets_the_snapshot_of_a_unit_for_members(bool isMember, string refusal)
    {
        _fleet.Add("keys", Service("Backup=vault\nMembersOnly=true", "keys"));
        _fleet.ChangeMachines("m2", machine => machine with { IsMember = isMember });

        Assert.Matches(refusal, Plan(new("1", DataRunKind.Restore, "db.service") { Source = "keys.service" }).Refusal ?? "");
    }

    [Fact]
    public void A_move_does_not_replace_the_current_copy_of_a_destroyed_service()
    {
        _fleet.Add("other", Service("Sticky=true\nConflicts=db.service"), on: "m3");
        _fleet.Destroy("other");

        Assert.Matches("is the data of another unit", Plan(_move).Refusal);
    }

    [Fact]
    public void A_restore_in_place_stops_only_the_users_of_its_copy_and_their_timers()
    {
        _fleet.Add("dump", Dump(), on: "m2");
        _fleet.Add("dump.timer", "[Timer]\nOnCalendar=daily\n", on: "m2");
        _fleet.Add("web", Text("web", "MachineOf=db.service"), on: "m2");
        _fleet.Add("replica", Service("Sticky=true\nConflicts=db.service"), on: "m3");

        Assert.Equal(["db.service", "dump.service", "dump.timer"], Plan(new("1", DataRunKind.Restore, "db.service")).Run!.Units);
    }

    [Theory]
    [InlineData(DataRunKind.Restore, true)]
    [InlineData(DataRunKind.Move, false)]
    public void Only_a_restore_must_heal_a_failed_unit(DataRunKind kind, bool mustBeHealthy)
    {
        _fleet.Publish(_fleet["db"], "failed", "failed");

        Assert.Equal(mustBeHealthy, Plan(_move with { Kind = kind }).Run!.Healthy.Contains("db.service"));
    }

    [Theory]
    [InlineData(DataRunKind.Move, "Prepare@m3 Backup@m2 Check@m3 Prepare@m3 Stop@m2 FinalBackup@m2 Download@m3")]
    [InlineData(DataRunKind.Restore, "Prepare@m3 Download@m3 Prepare@m3 Stop@m2")]
    public void A_transfer_looks_for_running_jobs_again_right_before_the_stop(DataRunKind kind, string steps)
    {
        var planned = Plan(_move with { Kind = kind }).Run!.Steps;

        Assert.Equal($"{steps} Install@m3 Switch@m3 Start@m3", string.Join(' ', planned.Select(step => $"{step.Action}@{step.Machine}")));
        Assert.Distinct(planned.Select(step => step.Id));
    }

    [Fact]
    public void A_move_leaves_no_kept_volume_of_an_image_behind()
    {
        _fleet.Add("tied", Container("Volume=/var/lib/db:/db", "MachineOf=db.service\nImageVolumes=keep"), on: "m2");

        Assert.Matches("its data cannot move", Plan(_move).Refusal);
    }

    [Fact]
    public void A_restore_in_place_needs_nothing_that_only_a_move_needs()
    {
        _fleet.Add("tied", Service("Sticky=true\nMachineOf=db.service", "db more"), on: "m2");
        _fleet.Drain("m2");

        Assert.Null(Plan(_move with { Kind = DataRunKind.Restore, MachineId = "m2" }).Refusal);
    }

    [Fact]
    public void The_data_of_a_tied_unit_does_not_replace_that_of_its_sibling()
    {
        _fleet.Add("shard@1", Service("Backup=vault\nMachineOf=db.service", "own shard"), on: "m2");
        _fleet.Add("shard@2", Service("Sticky=true", "shard"), on: "m3");

        Assert.Matches("state:shard there is the data of another unit", Plan(_move).Refusal);
    }

    [Theory]
    [InlineData("m2", DataRunKind.Backup, "bring it back")]
    [InlineData("m2", DataRunKind.Restore, "may still run there")]
    [InlineData("m3", DataRunKind.Move, "m3 cannot take")]
    public void A_machine_whose_fleetd_has_left_takes_no_part(string machineId, DataRunKind kind, string refusal)
    {
        _fleet.ChangeMachines(machineId, machine => machine with { LeavesWith = [] });

        Assert.Matches(refusal, Plan(_move with { Kind = kind }).Refusal);
    }

    [Fact]
    public void One_directory_away_from_its_current_copy_prevents_a_backup()
    {
        _fleet.RecordUse("state:files", "old");
        _fleet.Add("db", Service("Backup=vault", "db files"), on: "m2");

        Assert.Matches("is not on its current copy", Plan(new("1", DataRunKind.Backup, "db.service")).Refusal);
    }

    private (DataRun? Run, string? Refusal) Plan(DataRequest request) => new DataPlanner(_fleet.State, _fleet.Now).Plan(request);
}
