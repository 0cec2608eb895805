using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Tests.Fleet.Stalls;

// What the cluster makes of a machine's report: docs/reference/faults.md.
public sealed class StalledMachineTests
{
    private const string Routed = "Route=http://a.test";
    private readonly SketchedCluster _cluster = new();

    private ClusterOverview Overview => Survey.Of(_cluster.Registry);

    private string[] Served => new RoutingTable(_cluster.Registry).EndpointsOf([.. _cluster.Registry.Jobs.Values]);

    private Fault[] Faults => AlertRules.Find(new(_cluster.Registry, Overview, DateTimeOffset.UnixEpoch, new(), Known: []));

    [Fact]
    public void A_unit_that_its_machine_cannot_see_is_unknown_but_keeps_its_place_and_its_clients()
    {
        _cluster.ChangeMachines("m2", machine => machine with { Ingress = new(80, 443, HasAcme: false) });
        _cluster.Serve("web", on: "m1", 80, $"{Routed}\nMemory=1M\nMoveAfterRestarts=1");

        _cluster.Stall("m1");

        Assert.Equal((UnitRow.Unknown, 0), (Overview.Units.Single().State, Overview.Counts[UnitRow.Running]));
        Assert.Equal(MachineRow.Stalled, Overview.Machines[0].State);
        Assert.Equal(0, Overview.Routes![0].Healthy);
        Assert.Equal(["m1:80"], Served);
        Assert.Empty(Fleets.Decide(_cluster.State));
        Assert.False(Repairs.KeepsFailing(_cluster.State, _cluster.Registry.Jobs["web.service"]));
        Assert.Equal(["FleetMachineStalled", "FleetUnitNotRunning"], Faults.Select(fault => fault.Alert.Name).Order());
    }

    [Fact]
    public void An_operation_takes_an_unknown_unit_neither_for_healthy_nor_for_down()
    {
        var web = new Instance(_cluster.Serve("web", on: "m1", 80).UnitName);

        _cluster.Stall("m1");

        Assert.Equal("is on a machine that cannot see it, because its part hangs", Readiness.FindTrouble(_cluster.State, web));
        Assert.False(Readiness.IsDown(_cluster.State, web));
    }

    [Fact]
    public void A_command_that_its_machine_cannot_see_is_not_stopped_as_if_it_had_ended()
    {
        var dump = _cluster.Run("dump", "[Service]\nType=oneshot\nExecStart=/bin/dump\n");
        _cluster.Publish(dump, "activating", "start");

        _cluster.Stall("m1");

        Assert.NotNull(RunningJobs.WhyBusy(_cluster.State, new(dump.Name)));
    }

    [Fact]
    public void A_stalled_disk_leaves_the_states_as_they_are()
    {
        _cluster.Serve("web", on: "m1", 80);

        _cluster.Stall("m1", hidesStates: false);

        Assert.Equal((UnitRow.Running, MachineRow.Stalled), (Overview.Units.Single().State, Overview.Machines[0].State));
        Assert.Equal("the machine m1 is stalled: its part hangs", Faults.Single().Alert.Cause);
    }

    [Fact]
    public void The_state_of_an_earlier_boot_is_unknown_and_gets_no_clients()
    {
        _cluster.Set(_cluster.Serve("web", on: "m1", 80) with { Instance = "first", PrimaryClaim = 1 });

        _cluster.ChangeWithStates("m1", machine => machine with { Instance = "second" });

        var row = Overview.Units.Single();
        Assert.Equal((UnitRow.Unknown, "has not been loaded since the boot of its machine"), (row.State, row.Detail));
        Assert.True(_cluster.Registry.States.Single() is { State.ActiveState: "unknown", PrimaryClaim: null });
        Assert.Empty(Served);
        Assert.Equal(["m1"], _cluster.State.HoldersOf("web.service"));
    }

    [Fact]
    public void A_stalled_machine_gets_a_new_unit_only_if_no_other_one_fits()
    {
        _cluster.Run("a@1", "", on: "m2");
        _cluster.Run("a@2", "", on: "m3");
        _cluster.Stall("m1", hidesStates: false);

        _cluster.Set(SketchedCluster.Unit("a@3", ""));
        _cluster.Set(SketchedCluster.Unit("pinned", "[X-Fleet]\nMachineMetadata=name=m1\n"));

        var placed = _cluster.State.With(Schedule.Decide(_cluster.State)).Jobs;
        Assert.Equal(("m2", "m1"), (placed["a@3.service"].TargetMachine, placed["pinned.service"].TargetMachine));
    }

    [Theory]
    [InlineData("m3", 1)]
    [InlineData("m2 m3", 0)]
    [InlineData("m1", 0)]
    public void A_rebalance_moves_nothing_to_or_from_a_stalled_machine(string stalled, int moves)
    {
        _cluster.Run("a@1", "");
        _cluster.Run("a@2", "");

        Array.ForEach(stalled.Split(' '), id => _cluster.Stall(id, hidesStates: false));

        Assert.Equal(moves, new Rebalancer(_cluster.State, StopLimits.Default, moved: []).Plan().Count());
    }

    [Fact]
    public void Each_finding_survives_the_registry_and_its_alert_names_the_machine_and_the_part()
    {
        _cluster.Serve("db", on: "m2", 5432);
        var vitals = MachineVitals.None with { UnreachableEndpoints = ["m2:5432"], DownLinks = ["eth1"], RestartedDaemons = ["fleetd"] };
        string stored = RegistryJson.WriteMachine(_cluster.Registry.Machines["m3"] with { Vitals = vitals, HostName = "n3" });

        _cluster.Set(RegistryJson.ReadMachine("m3", stored)!);

        string[] expected =
        [
            "Connect= on n3 cannot reach db.service on m2 at m2:5432: check the network and the firewalls between them",
            "fleetd on n3 has hung, so systemd has restarted it",
            "the network interface eth1 of n3 has lost its link",
        ];
        Assert.Equal(expected, Faults.Select(fault => fault.Alert.Cause).Order(StringComparer.Ordinal));

        _cluster.Lose("m2");
        Assert.DoesNotContain(Faults, fault => fault.Alert.Name == "ServiceUnreachable");
    }

    [Theory]
    [InlineData(0, false, 45)]
    [InlineData(600, false, 300)]
    [InlineData(0, true, 300)]
    public void A_lost_machine_gets_the_time_of_a_reboot_only_if_somebody_has_planned_its_absence(int hold, bool isDrained, int delay)
    {
        _cluster.Lose("m1");
        var registry = _cluster.Registry;
        _cluster.Registry = registry with
        {
            Absent = registry.Absent.Add("m1", new(IsGone: false, HasNotes: true, TimeSpan.FromSeconds(hold))),
            Drains = isDrained ? registry.Drains.Add("m1", new(StopLimits.Default)) : registry.Drains,
        };

        Assert.Equal(delay, Faults.Single().Delay.TotalSeconds);
    }
}
