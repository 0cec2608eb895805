using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Metrics;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Fleets;

namespace Coreutil.Tests.Fleet.Scheduling;

// Which units count on a machine, and the messages about them.
public sealed class PlacementTests
{
    [Fact]
    public void The_first_of_two_conflicting_global_units_runs()
    {
        Job[] globals = [Job("a.service", demands: ["Global=true"]), Job("b.service", demands: ["Global=true", "Conflicts=a.service"]), Job("c.service", demands: ["Global=true"])];

        Assert.Equal(["a.service", "c.service"], Placement.UnitsOn(Machine("m1"), [], globals).Select(job => job.Name));
        Assert.Equal(["b.service", "c.service"], Placement.UnitsOn(Machine("m1"), [], globals[1..]).Select(job => job.Name));
    }

    [Theory]
    [InlineData("Replaces=b.service", "Replaces=x.service", false)]
    [InlineData("Replaces=x.service", "Replaces=a.service", true)]
    [InlineData("Replaces=b.service", "Replaces=a.service", false)] // otherwise both would leave
    public void A_unit_leaves_the_machine_of_its_replacement(string ofA, string ofB, bool isReplaced)
    {
        var (a, b) = (Job("a.service", demands: [ofA]), Job("b.service", demands: [ofB]));

        Assert.Equal(isReplaced ? "replaced by locally-scheduled Unit(b.service)" : null, Placement.FindObstacle(a, Machine("m1"), [b]));
    }

    // After a move the state from the old machine no longer counts, and the new machine has not published one yet.
    [Theory]
    [InlineData(null, "m1", "m1", TargetState.Inactive)]
    [InlineData("m1", null, null, TargetState.Inactive)]
    [InlineData("m1", "m2", "m2", TargetState.Inactive)]
    [InlineData("m1", "m1", null, TargetState.Loaded)]
    [InlineData("m1", "m1", "m2", TargetState.Loaded)]
    [InlineData("m1", "m1", "m1", TargetState.Launched)]
    public void The_current_state_comes_from_the_units_own_machine(string? on, string? published, string? launched, TargetState expected)
    {
        var job = Job("a.service", on) with { LaunchedOn = launched };
        var states = published is null ? [] : new[] { new PublishedState("a.service", published, new("loaded", "active", "running"), "00") };
        var snapshot = new RegistrySnapshot
        {
            StatesByUnit = RegistrySnapshot.Empty.StatesByUnit.Add(
                "a.service", System.Collections.Immutable.ImmutableSortedDictionary.ToImmutableSortedDictionary(states, state => state.MachineId, state => state)),
        };

        Assert.Equal(expected, snapshot.CurrentStateOf(job));
    }

    [Fact]
    public void Metrics_have_the_upstream_names()
    {
        var cluster = ClusterOf([Machine("m1"), Machine("m2")], Job("a.service"), Job("b.service", target: TargetState.Loaded), Job("c.service"));
        string text = MetricsText.Write(new(LeaderSince: 1.5, Scheduled: 2, Unscheduled: 3, Passes: 4, PassSeconds: 5.5), new() { Machines = cluster.Machines, Jobs = cluster.Jobs });

        Assert.Equal(
            [
                "fleet_engine_leader_start_time 1.5", "fleet_engine_task_count_total{type=\"AttemptScheduleUnit\"} 2", "fleet_engine_task_count_total{type=\"UnscheduleUnit\"} 3",
                "fleet_engine_reconcile_count_total 4", "fleet_engine_reconcile_duration_second_sum 5.5", "fleet_engine_reconcile_duration_second_count 4",
                "fleet_machines 2", "fleet_units{state=\"loaded\"} 1", "fleet_units{state=\"launched\"} 2",
            ],
            text.TrimEnd().Split('\n').Where(line => line[0] != '#'));
    }
}
