using System.Collections.Immutable;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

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
    [InlineData("MachineMetadata=zone=a\nMachineMetadata=disk=ssd", "MachineMetadata=zone=b", true)]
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

    [Fact]
    public void A_unit_goes_where_most_of_its_directories_are()
    {
        _fleet.Add("few", Service("Sticky=true", "a"), on: "m2");
        _fleet.Add("many", Service("Sticky=true", "b c"), on: "m3");
        _fleet.Unload("few");
        _fleet.Unload("many");

        _fleet.Add("db", Service("Sticky=true", "a b c"));

        Assert.Equal(["+db.service@m3"], Fleets.Decide(_fleet.State));
    }

    [Fact]
    public void A_unit_prefers_its_data_to_a_cache()
    {
        _fleet.Add("cache", Container("Volume=a:/a", "Sticky=false"), on: "m2");
        _fleet.Add("old", Container("Volume=b:/b"), on: "m3");
        _fleet.Unload("old");

        _fleet.Add("db", Container("Volume=a:/a\nVolume=b:/b"));

        Assert.Equal(["+db.service@m3"], Fleets.Decide(_fleet.State));
    }

    [Fact]
    public void A_unit_continues_on_its_second_copy_and_begins_no_third()
    {
        _fleet.Add("db", Service("Sticky=true"), on: "away");
        _fleet.Add("db", Service("Sticky=true"), on: "m3");
        _fleet.Unload("db");

        _fleet.Add("db", Service("Sticky=true"));

        Assert.Equal(["+db.service@m3"], Fleets.Decide(_fleet.State));
    }

    [Fact]
    public void A_dump_returns_to_the_instance_that_it_has_served()
    {
        _fleet.Add("db@1", Service("Sticky=true"), on: "m2");
        _fleet.Add("db@2", Service("Sticky=true"), on: "m3");
        _fleet.Add("dump", Dump(), on: "m3");
        _fleet.Unload("dump");

        _fleet.Add("dump", Dump());

        Assert.Equal(["+dump.service@m3"], Fleets.Decide(_fleet.State));
    }

    [Theory]
    [InlineData("m2", "m3")]
    [InlineData("m3", "m2")]
    public void A_dump_joins_a_strict_service_on_either_copy(string left, string running)
    {
        _fleet.Add("db", Service("Sticky=strict"), on: "m2");
        _fleet.RecordUse("state:db", new DataUse("m3", "db.service", DataStanding.BegunEmpty, DataRole.Owner, default, IsPlaced: true));
        _fleet.Unpublish("db");
        _fleet.Add("db", Service("Sticky=strict"), running);

        var dump = _fleet.Add("dump", Dump());

        Assert.Equal([$"+dump.service@{running}"], Fleets.Decide(_fleet.State));
        Assert.Null(DataPull.WhyBarred(dump, running, _fleet.State));
        Assert.NotNull(new DataPull(dump, _fleet.State, new(_fleet.State)).FindObstacle(left));
    }

    [Theory]
    [InlineData("db.service new.service", "m1", false)]
    [InlineData("db.service new.service", "m3", true)]
    [InlineData("db.service", "m1", true)]
    [InlineData("new.service", "m1", true)]
    public void A_renamed_strict_unit_continues_on_the_second_copy_of_its_old_name(string renamed, string machineId, bool isBarred)
    {
        _fleet.Add("db", Service("Sticky=true"), on: "m2");
        _fleet.Add("db", Service("Sticky=true"), on: "m1");
        _fleet.Unload("db");
        var job = _fleet.Add("new", Service("Sticky=strict"));

        var state = _fleet.State with { Handovers = renamed.Split(' ').ToImmutableDictionary(unit => unit, _ => "m1") };

        Assert.Equal(isBarred, DataPull.WhyBarred(job, machineId, state) is not null);
    }

    [Theory]
    [InlineData("shop/db", "shop")]
    [InlineData("shop", "shop/db")]
    public void A_job_finds_a_service_that_is_not_on_record_yet(string ofService, string ofJob)
    {
        _fleet.Run("db", Service("Sticky=true", ofService), on: "m3");

        _fleet.Add("dump", Dump("", $"own {ofJob}"));

        Assert.Equal(["+dump.service@m3"], Fleets.Decide(_fleet.State));
    }

    [Fact]
    public void An_unloaded_strict_follower_does_not_keep_its_peer_waiting()
    {
        _fleet.Add("db", Service("Sticky=strict\nMachineOf=net.service"), on: "away");
        _fleet.Unload("db");

        _fleet.Add("net", Text("net"));

        Assert.Equal(["+net.service@m1"], Fleets.Decide(_fleet.State));
    }

    [Fact]
    public void A_timer_leaves_a_rejected_copy_with_its_service()
    {
        _fleet.Add("db", Service("Sticky=true"), on: "m2");
        var timer = _fleet.Add("db.timer", "[Timer]\nOnCalendar=daily\n", on: "m2");

        _fleet.Choose("db", "m3");

        Assert.NotNull(DataPull.WhyLeave(timer, "m2", _fleet.State));
    }

    [Fact]
    public void A_unit_that_fits_nowhere_is_warned_of_a_later_empty_start()
    {
        _fleet.RecordUse("state:db", "db");
        _fleet.Lose("m1");

        _fleet.Add("db", Service("Sticky=true\nMachineMetadata=name=m1"));

        Assert.Matches("starts empty on any new machine", Assert.Single(DataForecast.Of(_fleet.State)).Text);
    }

    [Theory]
    [InlineData("", "Sticky=true", true)]
    [InlineData("Volume=a:/a:ro\nVolume=b:/b", "Sticky=false", true)]
    [InlineData("Volume=a:/a:ro\nVolume=/run/b:/b", "Sticky=false", false)]
    public void An_instance_needs_a_stand_in_only_if_it_has_data(string lines, string demands, bool isWanted) =>
        Assert.Equal(isWanted, StandIn.IsWanted(Unit("web@1", Container(lines, $"Surge=true\n{demands}"))));

    [Theory]
    [InlineData("Sticky=false", true)]
    [InlineData("Sticky=true", false)]
    public void A_stand_in_has_its_own_key_and_container_and_without_data_the_place_of_its_unit(string sticky, bool keepsPlace)
    {
        var job = Unit("web", Container("ContainerName=%N", $"{sticky}\nAnnounce=/%n\nMachineID=m1\nConflicts=%N-old.service"));

        string[] lines = StandIn.Of(job, deployment: 1).Unit.Text.Split('\n');

        Assert.Contains("ContainerName=%N", lines);
        Assert.Contains("Announce=/%n", lines);
        Assert.Equal((keepsPlace, keepsPlace), (lines.Contains("MachineID=m1"), lines.Contains("Conflicts=web-old.service")));
    }

    [Theory]
    [InlineData("db", "other.service")]
    [InlineData("new", "new.service")]
    public void A_strict_file_may_take_the_place_of_its_running_unit_on_a_second_copy(string unit, string renamed)
    {
        _fleet.Add("db", Service("Sticky=true"), on: "m2");
        _fleet.Add("db", Service("Sticky=true"), on: "m1");
        var state = _fleet.State with { Handovers = _fleet.State.Handovers.Add(renamed, "m1") };
        var job = Unit(unit, Service("Sticky=strict"));

        Assert.Null(new DataPull(job, state, new(state)).FindObstacle("m1"));
        Assert.NotNull(DataPull.WhyBarred(job, "m3", state));
    }

    [Fact]
    public void A_dump_follows_the_data_and_not_a_reader_that_has_started_empty()
    {
        _fleet.Add("db", Service("Sticky=true"), on: "m2");
        _fleet.Add("reader", Service(""), on: "m3");
        _fleet.Unload("db");

        _fleet.Add("dump", Dump("Sticky=true\nOnce=true"));

        Assert.Contains("+dump.service@m2", Fleets.Decide(_fleet.State));
    }
}
