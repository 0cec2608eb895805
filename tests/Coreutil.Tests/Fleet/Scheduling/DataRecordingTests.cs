using Coreutil.Fleet.Data;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Scheduling;

// docs/reference/data.md, "The record": what a placement adds to it, and what it must leave.
public sealed class DataRecordingTests
{
    private static readonly DataUse _owner = new("m2", "old.service", DataStanding.Current, DataRole.Owner, default);
    private readonly SketchedCluster _fleet = new();

    private DataUse[] Uses => [.. _fleet.State.Data.Records.SelectMany(record => record.Uses)];

    [Theory]
    [InlineData("store", "Sticky=true", "m2", false)]
    [InlineData("db@2", "Sticky=true", "m2", true)]
    [InlineData("store", "Sticky=true", "m1", true)]
    [InlineData("dump", "Sticky=true\nOnce=true", "m2", true)]
    public void Only_a_renamed_service_on_the_same_copy_replaces_a_destroyed_one(string unit, string demands, string machine, bool stays)
    {
        _fleet.RecordUse("state:db", _owner with { Unit = "db@1.service" });

        _fleet.Add(unit, Service(demands), machine);

        Assert.Equal(stays, Uses.Any(use => use is { Unit: "db@1.service", Standing: DataStanding.Current }));
    }

    [Fact]
    public void A_service_replaces_neither_an_unloaded_one_nor_the_copy_of_another_machine()
    {
        _fleet.Add("db", Service("Sticky=true"), on: "m1");
        _fleet.Unload("db");
        _fleet.RecordUse("state:db", _owner);

        _fleet.Add("store", Service("Sticky=true"), on: "m1");

        Assert.Equal(["db.service", "old.service", "store.service"], Uses.Select(use => use.Unit));
    }

    [Theory]
    [InlineData(DataRole.Command, DataRole.Command, "m2", DataStanding.Current, false)]
    [InlineData(DataRole.Owner, DataRole.Owner, "m2", DataStanding.Current, true)]
    [InlineData(DataRole.Command, DataRole.NonOwner, "m2", DataStanding.Current, true)]
    [InlineData(DataRole.Command, DataRole.Owner, "m1", DataStanding.Current, true)]
    [InlineData(DataRole.Command, DataRole.Owner, "m2", DataStanding.Older, true)]
    public void A_destroyed_command_is_forgotten_only_if_another_use_stands_for_its_copy(
        DataRole role, DataRole otherRole, string otherMachine, DataStanding otherStanding, bool stays)
    {
        _fleet.RecordUse("state:db", _owner with { Role = role });
        _fleet.RecordUse("state:db", new DataUse(otherMachine, "other.service", otherStanding, otherRole, default));

        Assert.Equal(stays, Follow("old.service").Any(use => use.Unit == "old.service"));
    }

    [Fact]
    public void A_new_file_updates_the_use_of_a_placed_unit_but_not_its_application()
    {
        _fleet.RecordUse("state:db", _owner with { Role = DataRole.NonOwner, IsPlaced = true, App = "shop" });
        _fleet.Add("net", Text("net", "MachineOf=base.service"), on: "m2");

        _fleet.Add("old", Service("Sticky=strict\nMachineOf=net.service"), on: "m2");

        Assert.Equal([_owner with { IsPlaced = true, IsStrict = true, App = "shop", Peers = "base.service net.service" }], Uses);
    }

    [Fact]
    public void A_use_ends_when_the_file_no_longer_names_the_data()
    {
        _fleet.RecordUse("state:db", _owner with { IsPlaced = true });

        _fleet.Add("old", Text("old"), on: "m2");

        Assert.Equal([_owner with { Time = _fleet.Now }], Uses);
    }

    [Fact]
    public void A_service_is_recorded_before_the_guests_of_the_same_pass()
    {
        _fleet.Run("agent", Service(""), on: "m1");
        _fleet.Run("db", Service("Sticky=true"), on: "m2");

        Assert.Equal([DataStanding.Current, DataStanding.BegunEmpty], Follow("agent.service", "db.service").Select(use => use.Standing));
    }

    [Fact]
    public void Of_two_services_that_have_not_run_yet_only_one_gets_a_copy()
    {
        _fleet.Set(Unit("a", Service("Sticky=true")) with { TargetMachine = "m1" });
        _fleet.Set(Unit("b", Service("Sticky=true")) with { TargetMachine = "m2" });

        Assert.Equal(["a.service"], Follow("a.service", "b.service").Select(use => use.Unit));
    }

    // The machine can publish the unit's state before the engine has recorded the placement.
    [Theory]
    [InlineData(false, DataStanding.Current)]
    [InlineData(true, DataStanding.BegunEmpty)]
    public void A_running_service_has_a_current_copy_only_if_no_other_is_on_record(bool isOnRecord, DataStanding standing)
    {
        if (isOnRecord)
        {
            _fleet.RecordUse("state:db", _owner with { Unit = "db.service" });
        }

        _fleet.Run("db", Service("Sticky=true"), on: "m1");

        Assert.Equal(standing, Follow("db.service").Single(use => use.Machine == "m1").Standing);
    }

    [Theory]
    [InlineData("other.service", "m2", false, DataStanding.Older)]
    [InlineData("other.service", "m2", true, DataStanding.Current)]
    [InlineData("other.service", "m1", false, DataStanding.Current)]
    [InlineData("cache@2.service", "m2", false, DataStanding.Current)]
    public void A_cache_outdates_only_its_unused_copies_elsewhere(string unit, string machineId, bool isPlaced, DataStanding standing)
    {
        _fleet.RecordUse("volume:pages", new DataUse(machineId, unit, DataStanding.Current, DataRole.NonOwner, default, isPlaced));

        _fleet.Add("cache@1", Container("Volume=pages:/p", "Sticky=false"), on: "m1");

        Assert.Equal(standing, Uses[0].Standing);
    }

    [Fact]
    public void A_new_disk_takes_only_the_copy_of_its_own_machine()
    {
        _fleet.RecordUse("state:db", _owner with { Disk = "first", IsPlaced = true });
        _fleet.RecordUse("state:db", _owner with { Disk = "first", Machine = "away" });
        _fleet.ChangeMachines("m2", machine => machine with { Disk = "second" });
        var recording = new DataRecording(_fleet.State, _fleet.Now);

        recording.FollowDisks();

        var uses = Assert.Single(recording.Changes).Wanted!.Uses;
        Assert.Equal([("first@m2", false), ("away", false)], uses.Select(use => (use.Machine, use.IsPlaced)));
    }

    [Fact]
    public void A_copy_is_listed_with_the_best_standing_and_the_last_time_of_its_uses()
    {
        _fleet.RecordUse("state:db", _owner with { Unit = "", Standing = DataStanding.Older });
        _fleet.RecordUse("state:db", _owner with { IsPlaced = true, Time = _fleet.Now, Standing = DataStanding.BegunOlder });

        var copy = Assert.Single(_fleet.State.Data.Records.SelectMany(DataReports.CopiesOf));

        Assert.Equal(("begun-older", true, _fleet.Now, 1), (copy.State, copy.InUse, copy.LastUsed, copy.Users.Length));
    }

    private DataUse[] Follow(params string[] units)
    {
        var recording = new DataRecording(_fleet.State, _fleet.Now);
        recording.Follow(units);
        return [.. recording.State.Data.Records.Single().Uses];
    }
}
