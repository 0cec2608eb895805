using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Scheduling;

// docs/reference/data.md, "Where a unit goes".
public sealed class DataPullTests
{
    private readonly SketchedCluster _fleet = new();

    [Theory]
    [InlineData("MachineMetadata=zone=a", "MachineMetadata=zone=b", true)]
    [InlineData("MachineMetadata=zone=a", "MachineMetadata=zone=a\nMachineMetadata=zone=b", false)]
    [InlineData("MachineMetadata=zone=a", "MachineMetadata=disk=ssd", false)]
    [InlineData("MachineID=0123abcd", "MachineID=0123abcd4567", false)]
    [InlineData("MachineID=0123abcd4567", "MachineID=0123abcd", false)]
    public void Two_services_have_their_own_copies_only_if_no_machine_suits_both(string first, string second, bool areApart)
    {
        var one = _fleet.Add("a", Service($"Sticky=true\n{first}"));
        var other = _fleet.Add("b", Service($"Sticky=true\n{second}"));

        Assert.Equal(areApart, DataView.AreApart(one, other));
    }

    [Theory]
    [InlineData("MachineOf=db.service", "+new.service@m1")]
    [InlineData("", "?new.service")]
    public void A_strict_service_joins_an_unchosen_copy_only_by_a_tie(string tie, string decision)
    {
        _fleet.Add("db", Service("Sticky=true"), on: "m2");
        _fleet.Add("db", Service("Sticky=true"), on: "m1");

        _fleet.Add("new", Service($"Sticky=strict\n{tie}"));

        Assert.Equal([decision], Fleets.Decide(_fleet.State));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_abandoned_empty_start_admits_no_strict_unit_unless_the_registry_settles(bool isSettling)
    {
        _fleet.Add("db", Service("Sticky=true"), on: "m2");
        _fleet.Add("db", Service("Sticky=true"), on: "m1");
        _fleet.Destroy("db");

        var job = _fleet.Add("new", Service("Sticky=strict"));

        Assert.Equal(isSettling, DataPull.WhyBarred(job, "m1", _fleet.State with { IsSettling = isSettling }) is null);
    }

    [Fact]
    public void A_unit_goes_to_the_chosen_copy_of_its_destroyed_follower()
    {
        _fleet.Add("db", Service("Sticky=true\nMachineOf=net.service"), on: "m2");
        _fleet.Destroy("db");
        _fleet.Choose("db", "m3");

        _fleet.Add("net", Text("net"));

        Assert.Equal(["+net.service@m3"], Fleets.Decide(_fleet.State));
    }

    [Fact]
    public void A_drain_does_not_take_a_reader_away_from_strict_data()
    {
        _fleet.Add("db", Service("Sticky=strict"), on: "m2");
        _fleet.Add("reader", Service(""), on: "m2");
        _fleet.Destroy("db");

        _fleet.Drain("m2");

        Assert.Equal("reader.service", Assert.Single(Drains.Plan(_fleet.State).Stays).Unit);
    }

    [Theory]
    [InlineData("true", "m2", true)]
    [InlineData("true", "m1", false)]
    [InlineData("strict", "m2", false)]
    public void A_waiting_unit_risks_an_empty_start_only_if_it_may_leave_its_closed_machine(string sticky, string drained, bool isRisky)
    {
        _fleet.Add("db", Service($"Sticky={sticky}"), on: "m2");
        _fleet.Unload("db");

        _fleet.Drain(drained);

        Assert.Equal(isRisky, DataTexts.FindRisk(_fleet["db"], _fleet.State) is not null);
    }

    [Fact]
    public void The_advice_to_unload_a_stuck_unit_names_the_data_that_it_would_lack()
    {
        var job = _fleet.Add("db", Service("Sticky=true"), on: "m2");

        _fleet.Lose("m2");

        Assert.Matches("without its data state:db", Schedule.Explain(_fleet.State, job).Summary);
    }

    [Fact]
    public void A_unit_with_backups_goes_to_a_machine_with_restic()
    {
        _fleet.ChangeMachines("m1", machine => machine with { HasRestic = false });

        _fleet.Add("db", Service("Backup=vault"));

        Assert.Equal(["+db.service@m2"], Fleets.Decide(_fleet.State));
    }

    [Fact]
    public void A_stand_in_follows_its_unit_with_the_same_user_and_displaces_nothing()
    {
        string settings = "StateDirectory=db\nDynamicUser=yes\nUser=shared\n";
        var job = _fleet.Add("db", Text("db", "Sticky=true\nSurge=true\nReplaces=old.service", settings));

        var standIn = StandIn.Of(job, deployment: 1);

        Assert.Equal(["db.service"], standIn.Requirements.Peers);
        Assert.Empty(standIn.Requirements.Replaces);
        Assert.Equal("shared", Assert.Single(UnitText.Read(standIn.Unit.Text), option => option.Name == "User").Value);
    }
}
