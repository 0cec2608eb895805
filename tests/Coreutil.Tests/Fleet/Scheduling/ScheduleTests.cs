using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Fleets;

namespace Coreutil.Tests.Fleet.Scheduling;

// The decision table of fleet's engine (fleet.md §4).
public sealed class ScheduleTests
{
    [Fact]
    public void A_machine_whose_fleetd_has_ended_keeps_only_the_units_that_it_may_have_started()
    {
        var leaving = Fleets.Machine("m1") with { LeavesWith = ["a.service"] };
        Job[] others = [Fleets.Job("x.service", "m2"), Fleets.Job("y.service", "m2")];
        var cluster = Fleets.ClusterOf(
            [leaving, Fleets.Machine("m2")],
            [Fleets.Job("a.service", "m1"), Fleets.Job("b.service", "m1"), Fleets.Job("c.service"), .. others]);

        var decisions = Schedule.Decide(cluster);

        Assert.Equal(("b.service", "m1"), decisions.OfType<Decision.Unschedule>().Select(one => (one.UnitName, one.MachineId)).Single());
        Assert.Equal(("c.service", "m2"), decisions.OfType<Decision.Schedule>().Select(one => (one.UnitName, one.MachineId)).Single());
    }

    [Theory]
    [InlineData(TargetState.Inactive, "m1", "-a.service@m1")] // no longer wanted
    [InlineData(TargetState.Loaded, "m1", "")]                // may stay
    [InlineData(TargetState.Launched, "m1", "")]
    [InlineData(TargetState.Launched, "m9", "-a.service@m9")] // its machine is gone, and the next pass places it
    [InlineData(TargetState.Inactive, null, "")]              // not wanted
    [InlineData(TargetState.Loaded, null, "+a.service@m1")]
    public void The_target_state_determines_whether_a_job_has_a_machine(TargetState target, string? on, string decisions)
    {
        Assert.Equal(decisions, string.Join(' ', Decide(ClusterOf([Machine("m1")], Job("a.service", on, target)))));
    }

    [Theory]
    [InlineData("MachineID=m2", "-a.service@m1")]
    [InlineData("MachineMetadata=disk=ssd", "-a.service@m1")]
    [InlineData("MachineOf=b.service", "-a.service@m1")]
    [InlineData("Conflicts=c.service", "-a.service@m1")]
    [InlineData("Conflicts=x.service", "")]
    public void A_job_leaves_a_machine_that_does_not_fit(string demand, string decisions)
    {
        var cluster = ClusterOf(
            [Machine("m1", "disk=hdd"), Machine("m2", "disk=ssd")],
            Job("a.service", "m1", demands: [demand], created: 9), Job("b.service", "m2"), Job("c.service", "m1"));

        Assert.Equal(decisions, string.Join(' ', Decide(cluster)));
    }

    [Fact]
    public void The_least_loaded_machine_is_chosen_and_then_the_lowest_ID()
    {
        var cluster = ClusterOf([Machine("m1"), Machine("m2"), Machine("m3")], Job("a.service", "m1"), Job("b.service"), Job("c.service"), Job("d.service"));

        Assert.Equal(["+b.service@m2", "+c.service@m3", "+d.service@m1"], Decide(cluster));
    }

    [Fact]
    public void A_follower_that_sorts_before_its_peer_is_placed_in_the_same_pass()
    {
        // Upstream fleet examines jobs in random order, and the follower may have to wait for the next pass.
        var cluster = ClusterOf([Machine("m1"), Machine("m2")], Job("a.service", demands: ["MachineOf=z.service"]), Job("z.service"));

        Assert.Equal(["+z.service@m1", "+a.service@m1"], Decide(cluster));
    }

    [Fact]
    public void A_follower_leaves_with_its_peer()
    {
        var cluster = ClusterOf([Machine("m2")], Job("a.service", "m2", demands: ["MachineOf=z.service"]), Job("z.service", "m1"));

        Assert.Equal(["-a.service@m2", "-z.service@m1"], Decide(cluster));
    }

    // The engine examines the follower first, and again after its peer has left.
    [Fact]
    public void A_follower_that_sorts_before_its_peer_leaves_in_the_same_pass()
    {
        var cluster = ClusterOf(
            [Machine("m1"), Machine("m2", "disk=ssd")],
            Job("a.service", "m1", demands: ["MachineOf=z.service"]), Job("z.service", "m1", demands: ["MachineMetadata=disk=ssd"]));

        Assert.Equal(["-z.service@m1", "-a.service@m1"], Decide(cluster));
    }

    [Theory]
    [InlineData(1, 2, "-b.service@m1")]
    [InlineData(2, 1, "-a.service@m1")]
    [InlineData(5, 5, "-b.service@m1")]
    public void The_later_of_two_conflicting_units_leaves(ulong first, ulong second, string evicted)
    {
        var cluster = ClusterOf([Machine("m1")], Job("a.service", "m1", demands: ["Conflicts=b.*"], created: first), Job("b.service", "m1", created: second));

        Assert.Equal(evicted, Decide(cluster)[0]);
    }

    [Fact]
    public void Conflicting_instances_are_spread_and_the_rest_waits_with_a_reason()
    {
        string[] demands = ["X-Conflicts=app@*.service"];
        var cluster = ClusterOf(
            [Machine("m1"), Machine("m2")], Job("app@1.service", demands: demands), Job("app@2.service", demands: demands), Job("app@3.service", demands: demands));

        Assert.Equal(["+app@1.service@m1", "+app@2.service@m2", "?app@3.service"], Decide(cluster));
        Assert.Equal(
            "m1: found conflict with locally-scheduled Unit(app@1.service); m2: found conflict with locally-scheduled Unit(app@2.service)",
            Schedule.Decide(cluster)[^1].Reason);
    }

    [Fact]
    public void A_replaced_unit_moves_to_another_machine()
    {
        var cluster = ClusterOf([Machine("m1"), Machine("m2")], Job("new.service", "m1", demands: ["Replaces=old.service"]), Job("old.service", "m1"));

        Assert.Equal(["-old.service@m1"], Decide(cluster));
        Assert.Equal(["+old.service@m2"], Decide(cluster.With(Schedule.Decide(cluster))));
    }

    // fleetd(8), "etcd lost its data".
    [Theory]
    [InlineData("m1", "active", "+a.service@m1")]
    [InlineData("m1", "deactivating", "?a.service")]
    [InlineData("m1 m2", "deactivating", "+a.service@m2")]
    [InlineData("m1 m2", "inactive", "+a.service@m2")]
    [InlineData("m1 m2", "active", "+a.service@m1")]
    public void A_registry_that_lost_its_data_keeps_a_running_copy(string holders, string stateOnFirst, string decision)
    {
        var states = StatesOf("a.service", holders.Split(' '));
        var copies = states["a.service"];
        foreach (var (id, copy) in states["a.service"])
        {
            copies = copies.SetItem(id, copy with { State = new("loaded", id == "m1" ? stateOnFirst : "active", "any") });
        }

        var cluster = ClusterOf([Machine("m1"), Machine("m2")], Job("a.service"));

        Assert.Equal([decision], Decide(cluster with { IsSettling = true, States = states.SetItem("a.service", copies) }));
    }

    [Theory]
    [InlineData("inactive", true, "m2")]
    [InlineData("failed", true, "m2")]
    [InlineData("active", true, "m1")]
    [InlineData("inactive", false, "m1")]
    public void A_running_copy_is_kept_although_its_machine_registers_late(string stateOnFirst, bool isSettling, string machine)
    {
        var states = StatesOf("a.service", ["m1", "m2"]);
        var copies = states["a.service"];
        copies = copies.SetItem("m1", copies["m1"] with { State = new("loaded", stateOnFirst, "any") })
            .SetItem("m2", copies["m2"] with { State = new("loaded", "active", "running") });
        var cluster = ClusterOf([Machine("m1"), Machine("m2")], Job("a.service", "m1"));
        cluster = cluster with { IsSettling = isSettling, States = states.SetItem("a.service", copies) };

        cluster = cluster.With(Schedule.Decide(cluster));
        cluster = cluster.With(Schedule.Decide(cluster));

        Assert.Equal(machine, cluster.Jobs["a.service"].TargetMachine);
    }

    // The old machine removes its state after the unit has stopped. This change causes the next pass of the engine.
    [Theory]
    [InlineData("m1", "", "+a.service@m1", null)] // the unit is wanted again and returns
    [InlineData("m1", "MachineMetadata=disk=ssd", "?a.service", "still stopping on Machine(m1)")]
    [InlineData("m1 m2", "", "?a.service", "still stopping on Machine(m1)")] // after a partition two machines have it, and both must stop it first
    [InlineData("m8", "", "?a.service", "Machine(m8) does not answer, and the unit may still run there")]
    [InlineData("m9", "", "+a.service@m2", null)] // the engine no longer waits for this machine
    public void A_unit_moves_only_after_its_old_machine_has_stopped_it(string holders, string demand, string decision, string? reason)
    {
        var cluster = ClusterOf(
            [Machine("m1"), Machine("m2", "disk=ssd")], Job("a.service", demands: demand.Length == 0 ? [] : [demand]), Job("b.service", "m1")) with
        {
            Late = ["m8"],
            States = StatesOf("a.service", holders.Split(' ')),
        };

        Assert.Equal([decision], Decide(cluster));
        if (reason is not null)
        {
            Assert.Equal(reason, Schedule.Decide(cluster)[0].Reason);
            Assert.Equal(reason, Schedule.Explain(cluster, cluster.Jobs["a.service"]).Summary);
        }
    }

    // fleet's documentation forbids this. Upstream fleet's engine schedules both units if the second one is placed before it examines the first one.
    [Fact]
    public void Only_one_of_two_units_that_replace_each_other_is_scheduled()
    {
        var cluster = ClusterOf(
            [Machine("m1"), Machine("m2")], Job("a.service", "m1", demands: ["Replaces=b.service"]), Job("b.service", demands: ["Replaces=a.service"]));

        Assert.Equal(["?b.service"], Decide(cluster));
        Assert.Equal("it and Unit(a.service), which is scheduled, replace each other: only one of them can be", Schedule.Decide(cluster)[0].Reason);
    }

    [Fact]
    public void Global_units_count_as_load_and_are_never_placed()
    {
        var cluster = ClusterOf(
            [Machine("m1", "role=web"), Machine("m2")], Job("a.service"), Job("g.service", demands: ["Global=true", "MachineMetadata=role=web"]));

        Assert.Equal(["+a.service@m2"], Decide(cluster));
    }

    // The engine once ignored global units when it checked whether a unit may stay. It removed such a unit and placed it again forever.
    [Theory]
    [InlineData("m1", "")]
    [InlineData(null, "+a.service@m1")]
    public void A_unit_may_follow_a_global_one(string? on, string decisions)
    {
        var cluster = ClusterOf(
            [Machine("m1", "role=web"), Machine("m2")],
            Job("a.service", on, demands: ["MachineOf=g.service"]), Job("g.service", demands: ["Global=true", "MachineMetadata=role=web"]));

        Assert.Equal(decisions, string.Join(' ', Decide(cluster)));
    }

    [Fact]
    public void Without_machines_every_unit_waits()
    {
        Assert.Equal("no machine is registered", Schedule.Decide(ClusterOf([], Job("a.service")))[0].Reason);
    }

    // These are the texts of "fleetctl why".
    [Theory]
    [InlineData(null, TargetState.Launched, "", "not scheduled yet; ")]
    [InlineData(null, TargetState.Launched, "MachineMetadata=disk=tape", "no machine fits")]
    [InlineData(null, TargetState.Inactive, "", "target state inactive: ")]
    [InlineData(null, TargetState.Launched, "Global=true", "global: runs on the 2 of 2 machines that fit")]
    [InlineData("m1", TargetState.Launched, "", "scheduled to Machine(m1), where nothing speaks against it")]
    [InlineData("m1", TargetState.Launched, "MachineID=m2", "leaves Machine(m1): ")]
    [InlineData("m9", TargetState.Launched, "", "its Machine(m9) does not answer; ")]
    public void The_place_of_a_job_is_explained(string? on, TargetState target, string demand, string summary)
    {
        var job = Job("a.service", on, target, demand.Length > 0 ? [demand] : []);

        Assert.StartsWith(summary, Schedule.Explain(ClusterOf([Machine("m1", "disk=hdd"), Machine("m2", "disk=ssd")], job), job).Item1, StringComparison.Ordinal);
    }
}
