using Coreutil.Fleet.Api;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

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
}
