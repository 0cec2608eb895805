using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Quadlets;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Requests;
using Coreutil.Units;

namespace Coreutil.Tests.Fleet.Overview;

// docs/reference/states.md defines the states.
public sealed class SurveyTests
{
    [Theory]
    [InlineData(TargetState.Launched, "loaded", "active", "running", 0, "running")]
    [InlineData(TargetState.Launched, "loaded", "activating", "start", 0, "starting")]
    [InlineData(TargetState.Launched, "loaded", "activating", "start", 1, "restarting")]
    [InlineData(TargetState.Launched, "loaded", "activating", "auto-restart", 0, "restarting")]
    [InlineData(TargetState.Launched, "loaded", "failed", "failed", 5, "failed")]
    [InlineData(TargetState.Launched, "bad-setting", "inactive", "dead", 0, "failed")]
    [InlineData(TargetState.Launched, "loaded", "inactive", "dead", 0, "inactive")]
    [InlineData(TargetState.Loaded, "loaded", "deactivating", "stop", 0, "stopping")]
    [InlineData(TargetState.Loaded, "loaded", "failed", "failed", 0, "stopped")] // it ended badly while a user stopped it
    [InlineData(TargetState.Loaded, "loaded", "inactive", "dead", 0, "stopped")]
    public void The_state_combines_the_target_and_the_report_of_the_machine(TargetState target, string load, string active, string sub, int restarts, string state)
    {
        var snapshot = With(Snapshot(Fleets.Job("a.service", "m1", target) with { LaunchedOn = "m1" }), "m1", new(load, active, sub) { Restarts = restarts });

        Assert.Equal(state, Assert.Single(Survey.Of(snapshot).Units).State);
    }

    [Fact]
    public void A_row_names_the_data_and_the_version_of_the_image()
    {
        string text = $"[{ContainerSection.Stored}]\nImage=images.invalid/db:1@sha256:{new string('a', 64)}\nVolume=rows:/data\n";

        var row = Assert.Single(Survey.Of(Snapshot(Fleets.Job("db.service", "m1").With(new("01", text)))).Units);

        Assert.Equal(("volume:rows", "images.invalid/db:1 (aaaaaaaaaaaa)"), (row.Data, row.Image));
    }

    [Fact]
    public void A_unit_on_a_lost_machine_does_not_count_as_running()
    {
        var overview = Survey.Of(With(Snapshot(Fleets.Job("a.service", "m9")), "m9", new("loaded", "active", "running")));

        Assert.Equal((1, 0, 1), (overview.Counts["wanted"], overview.Counts["running"], overview.Counts["lost"]));
        Assert.Equal(new("m9", "", "lost", 1, 0, "", null), overview.Machines[^1]);
    }

    [Fact]
    public void A_global_unit_is_wanted_on_each_machine_that_fits_and_a_template_nowhere()
    {
        var snapshot = Snapshot(Fleets.Job("a.service", demands: ["Global=true", "MachineMetadata=disk=ssd"]), Fleets.Job("b@.service", target: TargetState.Inactive));

        Assert.Equal(["m1", "m2"], Survey.Of(snapshot).Units.Select(unit => unit.Machine));
    }

    [Fact]
    public void A_destroyed_unit_is_shown_until_it_has_stopped() => Assert.Equal(
        new("a.service", "m1", IsWanted: false, "stopping", 0, "deactivating (stop)"),
        Assert.Single(Survey.Of(With(Snapshot(), "m1", new("loaded", "deactivating", "stop"))).Units));

    [Theory]
    [InlineData("a.timer", "[Timer]\nOnCalendar=daily", TargetState.Launched, "failed")]
    [InlineData("a.timer", "[Timer]\nOnCalendar=daily", TargetState.Loaded, "stopped")]
    [InlineData("a.timer", "[Timer]\nUnit=b.service", TargetState.Launched, "stopped")]
    [InlineData("b@a.timer", "[Timer]\nUnit=%i.service", TargetState.Launched, "failed")]
    [InlineData("a.path", "[Path]\nPathExists=/a", TargetState.Launched, "failed")]
    [InlineData("b.socket", "[Socket]\nService=a.service", TargetState.Launched, "failed")]
    [InlineData("b.service", "[Unit]\nWants=c.service a.service", TargetState.Launched, "failed")]
    [InlineData("b.service", "[Unit]\nAfter=a.service", TargetState.Launched, "stopped")]
    public void A_loaded_unit_counts_as_failed_while_a_wanted_unit_starts_it(string name, string text, TargetState target, string state)
    {
        var starter = Fleets.Job(name, "m1", target).With(new("01", $"{text}\n"));
        var snapshot = Snapshot(Fleets.Job("a.service", "m1", TargetState.Loaded), starter);
        var before = Survey.Of(With(snapshot, "m1", new("loaded", "activating", "start")));

        var after = Survey.Of(With(snapshot, "m1", new("loaded", "failed", "failed")));

        Assert.Equal(state, after.Units.Single(unit => unit.Name == "a.service").State);
        Assert.Equal(state == "failed" ? 1 : 0, after.Counts["failed"]);
        Assert.Equal(state, Assert.Single(ClusterEvents.Between(before, after, default)).Text);
    }

    [Theory]
    [InlineData(StartResult.Failed, "failed")]
    [InlineData(StartResult.Done, "inactive")]
    public void A_wanted_unit_whose_start_was_prevented_has_failed(StartResult start, string state)
    {
        var snapshot = Snapshot(Fleets.Job("a.service", "m1") with { LaunchedOn = "m1" });

        Assert.Equal(state, Assert.Single(Survey.Of(With(snapshot, "m1", new("loaded", "inactive", "dead"), start)).Units).State);
    }

    [Fact]
    public void A_machine_whose_fleetd_has_ended_is_away_while_it_is_still_registered()
    {
        var snapshot = Snapshot();
        snapshot = snapshot with { Machines = snapshot.Machines.SetItem("m2", snapshot.Machines["m2"] with { LeavesWith = [] }) };

        Assert.Equal(["up", "away", "up"], Survey.Of(snapshot).Machines.Select(machine => machine.State));
    }

    // m1 is registered, m8 has left the registry, and m9 has vanished with a unit.
    [Theory]
    [InlineData("m1", "unhealthy", "m1 up, m9 lost")]
    [InlineData("m8", "unhealthy", "m1 up, m8 away, m9 lost")]
    [InlineData("m9", "unhealthy", "m1 up, m9 lost")]
    [InlineData("m9", "healthy", "m1 up, m9 away")]
    [InlineData("", "healthy", "m1 up, m9 lost")] // no fleetd ever ran beside this member
    public void The_machine_of_a_member_is_away_without_its_fleetd(string machine, string health, string machines)
    {
        var snapshot = Snapshot(Fleets.Job("a.service", "m9"));
        snapshot = snapshot with { Machines = snapshot.Machines.RemoveRange(["m2", "m3"]) };

        var overview = Survey.Of(snapshot, EtcdHealth.Of([new("1", "n", "10.0.0.8", machine, health, "")]));

        Assert.Equal(machines, string.Join(", ", overview.Machines.Select(row => $"{row.Id} {row.State}")));
    }

    [Theory]
    [InlineData("Sticky=true", true, 1)]
    [InlineData("Sticky=false", true, 1)]
    [InlineData("Sticky=true", false, 0)] // the lists show it as lost
    public void A_unit_waits_as_soon_as_its_machine_is_forgotten(string demand, bool isForgotten, int waiting)
    {
        var snapshot = With(Snapshot(Fleets.Job("a.service", "m9", demands: [demand])), "m9", new("loaded", "active", "running"));

        var absences = Absences.Of(snapshot with { Absent = snapshot.Absent.Add("m9", new(isForgotten, HasNotes: true)) });

        Assert.Equal(waiting, absences.Units.Length);
    }

    [Theory]
    [InlineData(TargetState.Launched, "active", "restarting")]
    [InlineData(TargetState.Launched, "failed", "failed")]
    [InlineData(TargetState.Loaded, "deactivating", "stopping")]
    public void A_unit_that_keeps_crashing_is_not_running_between_two_crashes(TargetState target, string active, string state)
    {
        var snapshot = Snapshot(Fleets.Job("a.service", "m1", target));
        var published = new PublishedState("a.service", "m1", new("loaded", active, ""), "00") { IsInCrashLoop = true };
        var states = snapshot.StatesByUnit.Add("a.service", RegistrySnapshot.Sorted<PublishedState>().Add("m1", published));

        Assert.Equal(state, Assert.Single(Survey.Of(snapshot with { StatesByUnit = states }).Units).State);
    }

    private static RegistrySnapshot Snapshot(params Job[] jobs)
    {
        var cluster = Fleets.ClusterOf([Fleets.Machine("m1", "disk=ssd"), Fleets.Machine("m2", "disk=ssd"), Fleets.Machine("m3")], jobs);
        return new() { Machines = cluster.Machines, Jobs = cluster.Jobs };
    }

    private static RegistrySnapshot With(RegistrySnapshot snapshot, string machine, UnitState state, StartResult? start = null)
    {
        var states = RegistrySnapshot.Sorted<PublishedState>().Add(machine, new("a.service", machine, state, "00") { Start = start });
        return snapshot with { StatesByUnit = snapshot.StatesByUnit.Add("a.service", states) };
    }
}
