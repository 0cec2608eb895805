using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Units;

namespace Coreutil.Tests.Fleet.Overview;

// docs/overview.md defines the states.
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
    [InlineData(TargetState.Loaded, "loaded", "inactive", "dead", 0, "stopped")]
    public void The_state_combines_the_target_and_the_report_of_the_machine(TargetState target, string load, string active, string sub, int restarts, string state)
    {
        var snapshot = With(Snapshot(Fleets.Job("a.service", "m1", target) with { LaunchedOn = "m1" }), "m1", new(load, active, sub) { Restarts = restarts });

        Assert.Equal(state, Assert.Single(Survey.Of(snapshot).Units).State);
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

    private static RegistrySnapshot Snapshot(params Job[] jobs)
    {
        var cluster = Fleets.ClusterOf([Fleets.Machine("m1", "disk=ssd"), Fleets.Machine("m2", "disk=ssd"), Fleets.Machine("m3")], jobs);
        return new() { Machines = cluster.Machines, Jobs = cluster.Jobs };
    }

    private static RegistrySnapshot With(RegistrySnapshot snapshot, string machine, UnitState state) =>
        snapshot with { StatesByUnit = snapshot.StatesByUnit.Add("a.service", RegistrySnapshot.Sorted<PublishedState>().Add(machine, new("a.service", machine, state, "00"))) };
}
