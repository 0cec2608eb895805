using Coreutil.Fleet.Engine.Data;
using Coreutil.Fleet.Registry.Data;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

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
    public void A_move_must_suit_each_tied_unit(string demands, string settings, string refusal)
    {
        _fleet.Add("web", Text("web"), on: "m3");
        _fleet.Add("tied", Text("tied", $"MachineOf=db.service\n{demands}", settings), on: "m2");

        Assert.Matches(refusal, Plan(_move).Refusal ?? "");
    }

    [Theory]
    [InlineData(false, "m1 can become the engine")]
    [InlineData(true, "^$")]
    public void An_older_machine_prevents_a_move_only_if_it_could_lead(bool isEngineDisabled, string refusal)
    {
        _fleet.ChangeMachines("m1", machine => machine with { Revision = 5, IsEngineDisabled = isEngineDisabled });

        Assert.Matches(refusal, Plan(_move).Refusal ?? "");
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

    private (DataRun? Run, string? Refusal) Plan(DataRequest request) => new DataPlanner(_fleet.State, _fleet.Now).Plan(request);
}
