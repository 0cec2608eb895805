using Coreutil.Fleet.Jobs;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using Coreutil.Tests.Fleet.Simulation.Reservations;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data.md, "One writer". These units reach the registry without admission, as those of fleet 1.0's fleetctl can.
public sealed class WriterTests : IDisposable
{
    private const string Sticky = "Sticky=true";

    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData(Sticky)]
    [InlineData("Sticky=strict")]
    public void A_second_writer_waits_until_the_first_one_is_stopped(string demands)
    {
        _fleet.StartOn("m2", Service(demands), "old");
        _fleet.Start(Service(demands), "new");

        Assert.Equal("old/m2/db", _fleet.Running);
        _fleet.Why("new").Says("old.service writes to state:db, which may have only one writer: stop that unit");

        _fleet.Type("stop old");
        _fleet.Pass(10);
        Assert.Equal("new/m2/db", _fleet.Running);
    }

    [Theory]
    [InlineData("stop --no-block old", false)]
    [InlineData("stop --no-block old", true)]
    [InlineData("destroy old", false)]
    public void The_next_writer_starts_only_when_the_last_one_has_ended(string command, bool isLoaded)
    {
        var host = _fleet.Machines[1].Host;
        string slow = ScriptedFleet.Text("db", Sticky, "StateDirectory=db\n").Replace("StopSec=5", "StopSec=60", StringComparison.Ordinal);
        _fleet.StartOn("m2", slow, "new");
        _fleet.Type(isLoaded ? "stop new" : "unload new");
        _fleet.Start(slow, "old");
        var beside = new List<string>();
        host.OnRun += _ => beside.AddRange(host.Units.Where(unit => unit.HasProcess).Select(unit => unit.Name));

        Assert.Equal(0, _fleet.Fleetctl(command).Exit);
        Assert.Equal(0, _fleet.Fleetctl("start new").Exit);
        _fleet.Pass(90);

        Assert.Equal("new/m2/db", _fleet.Running);
        Assert.DoesNotContain("old.service", beside);
    }

    [Fact]
    public void Of_two_writers_that_arrive_together_one_runs()
    {
        string text = Service(Sticky);
        string[] units = ["a.service", "b.service"];
        StoredUnit file = new(UnitText.HashOf(text), text);

        _fleet.Do(cancel => Task.WhenAll(units.Select(unit => _fleet.User.CreateJobAsync(unit, file, TargetState.Launched, cancel))));
        _fleet.Pass(15);

        Assert.Single(_fleet.Runs);
    }

    [Fact]
    public void A_stopped_unit_does_not_start_beside_its_successor()
    {
        _fleet.StartOn("m2", Service(Sticky), "a");
        _fleet.Type("stop a");
        _fleet.Start(Service(Sticky), "b");

        _fleet.Do(cancel => _fleet.User.SetTargetStateAsync("a.service", TargetState.Launched, cancel));
        _fleet.Pass(15);

        Assert.Equal(["a.service", "b.service"], _fleet.Runs.Select(run => run.Unit));
        Assert.Equal("b/m2/db", _fleet.Running);
    }

    [Fact]
    public void A_new_file_does_not_take_the_data_of_a_neighbour()
    {
        _fleet.StartOn("m2", Service(Sticky), "db");
        _fleet.StartOn("m2", Service(Sticky, "other"), "a");

        var jobs = _fleet.Registry.Jobs;
        _fleet.Do(cancel => _fleet.User.ReplaceFileAsync(jobs["a.service"], jobs["db.service"].Unit, cancel));
        _fleet.Pass(15);

        Assert.Equal(("db/m2/db", 2), (_fleet.Running, _fleet.Runs.Count));
    }

    [Fact]
    public void Instances_have_one_writer_on_each_machine()
    {
        _fleet.Start(Service(Sticky), "db@1", "db@2", "db@3", "db@4");

        Assert.Equal(["m1", "m2", "m3"], _fleet.Runs.Select(run => run.Machine).Order());
    }

    [Fact]
    public void A_unit_that_ties_two_writers_lets_both_run()
    {
        _fleet.StartOn("m2", Service(Sticky), "a");
        _fleet.Start(Service(Sticky), "b");

        _fleet.Start(ScriptedFleet.Text("tie", "MachineOf=a.service\nMachineOf=b.service"), "tie");

        Assert.Equal("a/m2/db b/m2/db tie/m2/tie", _fleet.Running);
    }

    [Fact]
    public void A_deployment_may_bring_the_tie_after_the_second_writer()
    {
        _fleet.Type(_fleet.Deploy("x", ("a", Service(""))));

        _fleet.Type(_fleet.Deploy("x", ("a", Service("MachineOf=b.service")), ("b", Service(""))));

        Assert.Equal("x-a=db x-b=db", _fleet.Programs());
    }

    [Fact]
    public void A_unit_that_shares_data_from_before_may_be_renamed()
    {
        _fleet.Type(_fleet.Deploy("x", ("a", Service("Sticky=true\nMachineID=m2")), ("b", Service("Sticky=true\nMachineID=m2"))));
        var untied = SketchedCluster.Unit("x-a", Service(Sticky)).Unit;
        _fleet.Do(cancel => _fleet.User.ReplaceFileAsync(_fleet.Registry.Jobs["x-a.service"], untied, cancel));
        _fleet.Pass(15);

        _fleet.Type(_fleet.Deploy("x", ("c", Service(Sticky)), ("b", Service("Sticky=true\nMachineID=m2"))));

        Assert.Equal("x-b=db x-c=db", _fleet.Programs());
    }

    [Fact]
    public void Units_that_share_data_when_they_become_sticky_go_on_and_may_return()
    {
        _fleet.StartOn("m2", Service(""), "a", "b");
        _fleet.Do(cancel => _fleet.User.SetOwnerAsync(["a.service", "b.service"], app: null, cancel));
        _fleet.Pass(15);
        Assert.Empty(_fleet.Stops);

        _fleet.Type("stop a", "start a", "unload b", "start b");

        Assert.Equal("a/m2/db b/m2/db", _fleet.Running);
    }
}
