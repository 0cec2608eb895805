using Coreutil.Fleet.Data;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Scheduling;

// docs/reference/data.md, "Choose a copy".
public sealed class DataOrdersTests
{
    private readonly SketchedCluster _fleet = new();

    public DataOrdersTests() => _fleet.Add("db@1", Service("Sticky=true"), on: "m2");

    private DataOrders Orders => field ??= new(_fleet.State, _fleet.Now);

    private string Copies => string.Join(
        ' ', Orders.After.Data.Records.SelectMany(DataReports.CopiesOf).Select(copy => $"{copy.Data}/{copy.MachineId}/{copy.State}"));

    [Fact]
    public void An_order_that_finds_no_copy_is_no_success()
    {
        _fleet.Add("new", Service("Sticky=true", "new"));

        Assert.Matches("no data of new.service", Orders.Use("new.service", "m1", isForced: true, []));
        Assert.Matches("no data of db@1.service on m3", Orders.Forget("db@1.service", "m3"));
    }

    [Fact]
    public void A_running_unit_does_not_leave_for_the_copy_of_a_silent_machine()
    {
        _fleet.Add("db@1", Service("Sticky=true"), on: "m1");
        _fleet.Lose("m2");

        Assert.Matches("cannot move to m2: the machine does not answer", Orders.Use("db@1.service", "m2", isForced: false, []));
    }

    [Fact]
    public void Force_invents_no_copy_on_a_silent_machine()
    {
        _fleet.Unload("db@1");
        _fleet.Lose("m3");

        Assert.Matches("does not answer", Orders.Use("db@1.service", "m3", isForced: true, []));
    }

    [Fact]
    public void An_empty_start_is_refused_if_each_other_machine_has_stray_files()
    {
        var place = _fleet.State.Data.Records.Single().Place;

        Assert.Matches("remove state:db on m1", Orders.Use("db@1.service", null, isForced: false, [new("m1", place), new("m3", place)]));
        Assert.Empty(Orders.Changes);
    }

    [Fact]
    public void The_choice_for_a_dump_outdates_no_member_of_a_replicated_service()
    {
        _fleet.Add("db@2", Service("Sticky=true"), on: "m3");
        _fleet.Add("dump", Dump(), on: "m2");

        Assert.Null(Orders.Use("dump.service", "m3", isForced: false, []));
        Assert.Equal("state:db/m2/current state:db/m3/current", Copies);
    }

    [Theory]
    [InlineData("db@1.service", null)]
    [InlineData("state:db", "m2")]
    public void The_copy_of_one_instance_is_forgotten_without_that_of_its_sibling(string name, string? machineId)
    {
        _fleet.Add("db@2", Service("Sticky=true"), on: "m3");
        _fleet.Destroy("db@1");

        Assert.Null(Orders.Forget(name, machineId));
        Assert.Equal("state:db/m3/current", Copies);
    }

    [Fact]
    public void A_unit_keeps_its_other_directory_when_one_is_forgotten()
    {
        _fleet.Add("db@1", Service("Sticky=true", "db wal"), on: "m2");
        _fleet.Destroy("db@1");

        Assert.Null(Orders.Forget("state:db", machineId: null));
        Assert.Equal("wal", Assert.Single(Orders.After.Data.UsedBy("db@1.service")).Name);
    }

    [Fact]
    public void A_successor_may_give_up_the_data_that_it_waits_for()
    {
        _fleet.Destroy("db@1");
        _fleet.Add("store", Service("Sticky=strict"));

        Assert.Null(Orders.Use("store.service", null, isForced: false, []));
        Assert.Equal("state:db/m2/older", Copies);
    }

    [Fact]
    public void The_machine_that_one_instance_has_left_is_free_for_its_sibling()
    {
        _fleet.Unload("db@1");
        _fleet.Choose("db@1", "m1");

        var sibling = _fleet.Add("db@2", Service("Sticky=true"));

        Assert.Equal(["m1"], DataView.Of(sibling, _fleet.State).Single().Foreign);
    }

    [Fact]
    public void A_choice_needs_a_copy_of_each_directory()
    {
        _fleet.Add("db@1", Service("Sticky=true", "db wal"), on: "m1");

        Assert.Matches("no copy of state:wal on m2", Orders.Use("db@1.service", "m2", isForced: false, []));
    }

    [Fact]
    public void An_empty_start_keeps_a_unit_that_has_begun_one_of_its_directories_empty()
    {
        _fleet.Add("db@1", Service("Sticky=true", "db wal"), on: "m1");

        Assert.Null(Orders.Use("db@1.service", null, isForced: false, []));
        Assert.Equal("m1", Orders.Chosen);
    }

    [Theory]
    [InlineData("m1", DataStanding.BegunOlder)]
    [InlineData("away", DataStanding.BegunEmpty)]
    public void An_empty_start_keeps_no_unit_on_old_files_or_on_a_silent_machine(string machineId, DataStanding standing)
    {
        _fleet.RecordUse("state:db", new DataUse(machineId, "db@1.service", standing, DataRole.Owner, default));
        _fleet.Add("db@1", Service("Sticky=true"), machineId);

        Assert.Null(Orders.Use("db@1.service", null, isForced: false, []));
        Assert.Null(Orders.Chosen);
    }

    [Theory]
    [InlineData("m3", "reader.service cannot move")]
    [InlineData(null, "can take reader.service")]
    public void A_choice_strands_no_other_user_of_the_data(string? machineId, string refusal)
    {
        _fleet.Add("reader", Service("MachineID=m2"), on: "m2");

        Assert.Matches(refusal, Orders.Use("db@1.service", machineId, isForced: true, []));
    }

    [Theory]
    [InlineData("m3", "^$")]
    [InlineData(null, "no machine without a copy")]
    public void An_unloaded_unit_may_choose_a_drained_machine_but_needs_an_open_one_to_begin_anew(string? machineId, string refusal)
    {
        _fleet.Unload("db@1");
        _fleet.Drain("m1");
        _fleet.Drain("m3");

        Assert.Matches(refusal, Orders.Use("db@1.service", machineId, isForced: true, []) ?? "");
    }

    [Fact]
    public void A_unit_may_confirm_its_copy_on_a_drained_machine_that_it_shares_with_a_sibling()
    {
        _fleet.Add("db@2", Service("Sticky=true"), on: "m2");
        _fleet.Drain("m2");

        Assert.Null(Orders.Use("db@1.service", "m2", isForced: false, []));
    }

    [Fact]
    public void The_choice_for_a_guest_takes_the_owner_of_the_directory_around_it_along()
    {
        _fleet.Add("dump", Dump("", "db/dumps"), on: "m2");

        Assert.Null(Orders.Use("dump.service", "m3", isForced: true, []));

        Assert.True(DataView.Of(_fleet["db@1"], Orders.After) is [{ Homes: ["m3"], IsKept: true }]);
    }

    [Fact]
    public void A_unit_without_backups_may_return_to_a_superseded_copy()
    {
        var left = new DataUse("m1", "db@1.service", DataStanding.Older, DataRole.Owner, default) { IsSuperseded = true };
        _fleet.RecordUse("state:db", left);

        Assert.Null(Orders.Use("db@1.service", "m1", isForced: false, []));
    }

    [Fact]
    public void The_current_copy_is_not_forgotten_although_it_also_has_an_older_use()
    {
        _fleet.Unload("db@1");
        _fleet.Choose("db@1", "m1");
        _fleet.RecordUse("state:db", new DataUse("m1", "old.service", DataStanding.Older, DataRole.Owner, default));

        Assert.Matches("has the current copy", Orders.Forget("state:db", "m1"));
    }

    [Fact]
    public void Data_can_be_forgotten_before_the_engine_has_seen_the_destroy()
    {
        _fleet.Registry = _fleet.Registry with { Jobs = _fleet.Registry.Jobs.Clear() };

        Assert.Null(Orders.Forget("db@1.service", machineId: null));
        Assert.Empty(Copies);
    }

    [Theory]
    [InlineData("m2", "web.service", true)]
    [InlineData("m2", "unrelated.service", false)]
    [InlineData("away", "web.service", false)]
    public void A_choice_needs_only_the_units_that_it_would_stop(string machineId, string unit, bool isNeeded)
    {
        _fleet.Add("db@1", Service("Sticky=true"), machineId);
        _fleet.Add("web", Text("web", "MachineOf=db@1.service"), machineId);

        _fleet.Choose("db@1", "m3");

        Assert.Equal(isNeeded, DataChoiceEffects.FindLeaving(_fleet.State).Contains(unit));
    }

    [Fact]
    public void A_choice_leaves_no_stopped_follower_behind()
    {
        _fleet.Stop(_fleet.Add("web", Service("Sticky=true\nMachineOf=db@1.service", "uploads"), on: "m2"));

        Assert.Matches("unload web.service", new DataOrders(_fleet.State, default).Use("db@1.service", "m3", isForced: true, strays: []));
    }
}
