using System.Text.RegularExpressions;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Fleet.Simulation.Failover;

public sealed class RebootTests : IDisposable
{
    private readonly ReplicatedFleet _site = new();

    private ScriptedFleet Fleet => _site.Fleet;

    private Operation Reboot => Fleet.Registry.LastReboot!;

    [Theory]
    [SlowTest]
    [InlineData("")]
    [InlineData("Conflicts=web@*")]
    public void All_machines_reboot_in_turn_with_the_primary_last_and_the_instances_end_spread(string demands)
    {
        Fleet.Start(ScriptedFleet.Text("web", demands), "web@1", "web@2", "web@3");
        Assert.Equal("Would reboot m2\nWould reboot m3\nWould reboot m1\n", Fleet.Type("reboot --all --dry-run"));

        Assert.Matches("(?s)^Rebooted m2\nm2 is healthy again\n.*The reboot is done", Fleet.Type("reboot --all"));

        Assert.Equal(["m2", "m3", "m1"], _site.Reboots);
        Assert.Equal(1, _site.Promotions);
        Assert.Empty(_site.Down);
        Assert.Empty(Fleet.Registry.Drains);
        Assert.All(Fleet.Machines, machine => Assert.Equal(2, machine.Host.Running.Count()));
        Assert.InRange(Fleet.FewestRunning, 4, 5);
    }

    [Theory]
    [InlineData("")]
    [InlineData("Sticky=true")]
    public void A_reboot_names_a_unit_that_it_had_to_kill_whether_that_moves_or_stays(string demands)
    {
        Fleet.Start(ScriptedFleet.Text("stubborn", demands), "worker");

        Assert.Matches("Note: worker.service .* was killed", Fleet.Type($"reboot --yes {Fleet.MachineOf("worker").Id}"));
    }

    [Fact]
    public void A_machine_that_gets_the_primary_during_its_drain_goes_last()
    {
        Fleet.Type("reboot --all --no-block");
        UntilStage("m2", RebootStage.Draining);
        _site.Promote("m2");
        Fleet.Until(() => !Reboot.IsOpen);

        Assert.Equal((OperationPhase.Done, "m2", 1), (Reboot.Phase, _site.Reboots[2], _site.Promotions));
    }

    [Theory]
    [SlowTest]
    [InlineData(1)]
    [InlineData(20)]
    public void Each_machine_reboots_once_although_the_engine_is_killed_after_each_write(int secondsDown)
    {
        Fleet.Start(ScriptedFleet.Text("web"), "web@1", "web@2", "web@3");
        Fleet.Type("reboot --all --no-block");
        for (HashSet<string> seen = []; Reboot.IsOpen;)
        {
            Fleet.Until(() => seen.Add($"{Reboot.Revision} {Fleet.Registry.Drains.Values.FirstOrDefault()?.Reboot?.Stage}"));
            if (Fleet.Machines.FirstOrDefault(one => one is { Fleetd.Lease.IsHeld: true, Host.IsHostStopping: false }) is { } leader)
            {
                Fleet.Do(leader.Kill);
                Fleet.Pass(secondsDown);
                Fleet.Do(leader.Start);
            }
        }

        Assert.Null(Reboot.Reason);
        Assert.Equal(["m2", "m3", "m1"], _site.Reboots);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_machine_that_stays_away_halts_every_reboot_and_alerts_until_it_is_back_or_forgotten(bool returns)
    {
        // The machine is a worker, so only the mark of its reboot tells that it is missed.
        Fleet.Type("destroy db@1 db@2 db@3");
        _site.Members.Clear();
        _site.Members.Add("elsewhere");
        _site.StaysAway = "m1";
        Fails("reboot --all --timeout 1m", "m1 is not back (after 1m0s)");
        Fleet.Pass(700);
        Assert.Contains("FleetOperationHalted: m1 is not back from its reboot: bring it back, or remove it", _site.Faults);
        Fails("undrain m1", "is being rebooted");
        Fails("reboot --yes m2", "m1 is not back from its reboot");

        _site.Down.Clear();
        if (returns)
        {
            Fleet.Do(_site["m1"].Start);
        }
        else
        {
            Fleet.Type("forget-machine m1");
        }

        Fleet.Until(() => Fleet.Registry.Drains.IsEmpty);
        Fleet.Until(() => Fleet.Store[Fleet.Paths.Baseline("m1")] is null);
        Fleet.Type("reboot m2");
        Assert.Equal(["m1", "m2"], _site.Reboots);
    }

    [Fact]
    public void No_option_reboots_a_member_that_the_quorum_needs_and_a_drain_warns()
    {
        _site.Down.Add("m3");
        Fleet.Pass(5);

        Fails("reboot --yes --accept-missing --ignore-unplaced m2", "the member of etcd on m3 is not healthy");
        const string Warning = "Note: etcd is down while m2 is off: it has no quorum, because the member of etcd on m3 is not healthy";
        Assert.Contains(Warning, Fleet.Type("drain --dry-run m2"), StringComparison.Ordinal);
        Assert.Contains(Warning, Fleet.Type("drain m2"), StringComparison.Ordinal);
    }

    [Fact]
    public void An_unplaced_member_blocks_while_one_more_loss_would_cost_the_quorum()
    {
        const string Unplaced = "fleet cannot tell which machine runs the member of etcd at m1 or m2 or m3";
        _site.AreMembersPlaced = false;
        Fleet.Pass(5);
        Fleet.Type("status --failover --machine m2").Says($"  Warning: {Unplaced}\n");
        Fleet.Type("drain --dry-run m2").Says($"Note: {Unplaced}\n");
        Fleet.Type("reboot m2");

        _site.Members[2] = "elsewhere";
        _site.Down.Add("elsewhere");
        Fleet.Pass(5);
        Fleet.Type("status --failover --machine m3").Says("one more loss would cost the quorum (2 of 3 members healthy)");
        Fleet.Type(WayOn(Fleet.Expect(1, "reboot --yes m3"), "reboot --yes --ignore-unplaced m3"));
        Assert.Equal(["m2", "m3"], _site.Reboots);
    }

    [Theory]
    [InlineData(1, "--yes", "one more loss would cost the quorum")]
    [InlineData(0, "--ignore-unplaced", "etcd does not list its members")]
    public void A_small_or_unlisted_etcd_elsewhere_needs_an_option(int members, string option, string reason)
    {
        _site.AreMembersPlaced = false;
        _site.Members.RemoveRange(members, 3 - members);
        Fleet.Pass(5);

        Fails("reboot m2", reason);
        Fleet.Type($"reboot {option} m2");
    }

    [Fact]
    public void A_member_that_fails_during_the_drain_of_a_machine_without_a_known_member_keeps_the_order_back()
    {
        _site.AreMembersPlaced = false;
        Fleet.Type("reboot --yes --no-block --timeout 1m m2");
        UntilStage("m2", RebootStage.Draining);
        _site.Down.Add("m3");
        Fleet.Until(() => !Reboot.IsOpen);

        Reboot.Reason!.Text.Says("one more loss would cost the quorum");
        Assert.Empty(_site.Reboots);
    }

    [Theory]
    [SlowTest]
    [InlineData(true)]
    [InlineData(false)]
    public void A_repeated_reboot_does_not_pass_an_outage_until_it_is_repaired_or_accepted(bool isRepaired)
    {
        Fleet.StartOn("m2", ScriptedFleet.Text("cache", "Sticky=true\nCheck=http://:81/"), "cache");
        (_site["m2"].NeedsReboot, _site["m3"].NeedsReboot) = (true, true);
        Fleet.Pass(5);
        Fleet.Type("reboot --if-required --all --no-block --timeout 2m");
        UntilStage("m2", RebootStage.Away);
        _site["m2"].Host.Sick = "cache";
        Fleet.Until(() => !Reboot.IsOpen);
        Fleet.Pass(700);

        Fails("reboot --timeout 1m m2", "m2 is back, but cache.service fails its check");
        string refusal = Fleet.Expect(1, "reboot --if-required --all");
        refusal.Says("the cluster has not recovered from the reboot of m2: cache.service fails its check");
        _site["m2"].Host.Sick = isRepaired ? null : "cache";
        Fleet.Pass(10);
        Fleet.Type(isRepaired ? "reboot --if-required --all" : WayOn(refusal, "reboot --if-required --accept-missing --all"));

        Assert.Equal(["m2", "m2", "m3"], _site.Reboots);
        Assert.All(Fleet.Machines, machine => Assert.Null(Fleet.Store[Fleet.Paths.Baseline(machine.Id)]));
    }

    [Fact]
    public void A_reboot_shares_its_turn_with_the_setup_of_an_earlier_release()
    {
        Fleet.Do(cancel => Fleet.Store.SetAsync(Fleet.Paths.Turn, "10.0.0.3", new(TimeSpan.FromMinutes(2)), cancel));
        Fleet.Type("reboot --no-block m2");
        Fleet.Pass(100);
        Assert.Empty(Fleet.Registry.Drains);

        UntilStage("m2", RebootStage.Draining);
        Fleet.Until(() => !Reboot.IsOpen || Fleet.Store[Fleet.Paths.Turn] != GateState.Reboot);
        Assert.Equal(OperationPhase.Done, Reboot.Phase);
        Fleet.Pass(2);
        Assert.Null(Fleet.Store[Fleet.Paths.Turn]);
    }

    [Theory]
    [InlineData(true, "the member of etcd on m3 is not healthy")]
    [InlineData(false, "db@3.service fails its check")]
    public void A_failure_during_the_drain_keeps_the_order_back(bool isOfMember, string reason)
    {
        Fleet.Type("reboot --yes --no-block --timeout 1m m2");
        UntilStage("m2", RebootStage.Draining);
        _site.Down.UnionWith(isOfMember ? ["m3"] : []);
        _site["m3"].Host.Sick = isOfMember ? null : "v1";
        Fleet.Until(() => !Reboot.IsOpen && Fleet.Registry.Drains.IsEmpty);

        Assert.Contains(reason, Reboot.Reason?.Text, StringComparison.Ordinal);
        Assert.Empty(_site.Reboots);
    }

    [Fact]
    [SlowTest]
    public void Outages_are_named_beforehand_and_need_a_yes()
    {
        _site.Members.Remove("m3");
        Fleet.StartOn("m3", ScriptedFleet.Text("v1", "Sticky=true\nPort=6379"), "cache");
        Fleet.Start(ScriptedFleet.Text("v1", "Port=auto\nConnect=cache:16379\nRoute=http://shop.test"), "web@1", "web@2");

        Fails("reboot m3", "Note: http://shop.test is down while m3 is off: it needs cache.service");
        Fails("reboot m2", "it has no quorum, because 1 of 2 members would remain");
        Assert.Null(Fleet.Registry.LastReboot);
        Fleet.Type("reboot --yes m2 m3");
        Assert.Equal(["m2", "m3"], _site.Reboots);
    }

    [Fact]
    public void An_outage_that_nobody_has_accepted_holds_a_later_machine_back()
    {
        Fleet.Type("reboot --no-block --timeout 2m m2 m3");
        Fleet.Start(ScriptedFleet.Text("v1", "MachineID=m3\nPort=6379"), "cache");
        Fleet.Until(() => !Reboot.IsOpen);

        Assert.Equal(["m2"], _site.Reboots);
        Assert.Contains("Reboot: halted, with m3 to go: m3 may not reboot: cache.service", Fleet.Type("status"), StringComparison.Ordinal);
    }

    [Fact]
    public void Only_a_machine_that_asks_for_it_reboots_and_the_drain_of_a_user_stays()
    {
        Fleet.Type("drain m3");
        _site["m3"].NeedsReboot = true;

        Assert.Contains("Skipped m1: it has no /run/reboot-required", Fleet.Type("reboot --if-required --all"), StringComparison.Ordinal);
        Fleet.Type("reboot --if-required --all");
        Assert.Equal(["m3"], _site.Reboots);
        Assert.Equal(["m3"], Fleet.Registry.Drained);
    }

    [Fact]
    public void An_interrupted_command_is_continued_by_the_same_one()
    {
        using var interrupt = new CancellationTokenSource();
        Fleet.Begin("reboot --all", interrupt.Token);
        UntilStage("m3", RebootStage.Away);
        Fleet.Do(interrupt.Cancel);

        Fleet.Type("status").Says("Reboot: running, with m3, m1 to go: m3 is not back");
        Fails("reboot --if-required --all", "another reboot is under way");
        Fleet.Type("reboot --all");
        Assert.Equal(["m2", "m3", "m1"], _site.Reboots);
    }

    [Theory]
    [InlineData(RebootStage.Draining)]
    [InlineData(RebootStage.Ordered)]
    [InlineData(RebootStage.Away)]
    public void An_abort_lets_no_further_machine_go_and_leaves_no_drain(RebootStage stage)
    {
        Fleet.Type("reboot --all --no-block");
        UntilStage("m2", stage);
        Fleet.Type("reboot --abort");
        Fleet.Pass(2);
        Assert.Equal(stage == RebootStage.Draining ? 0 : 1, Fleet.Fleetctl("reboot --dry-run m3").Exit);
        Fleet.Pass(200);

        Assert.Empty(Fleet.Registry.Drains);
        Assert.Empty(_site.Reboots.Except(stage == RebootStage.Draining ? [] : ["m2"]));
        Fails("reboot --abort", "no reboot is under way");
    }

    [Fact]
    public void An_order_that_a_machine_has_not_followed_is_withdrawn()
    {
        _site.RefusesReboots = true;
        Fails("reboot m2", "m2 has not shut down");
        _site.RefusesReboots = false;
        Fleet.Do(_site["m2"].Kill);
        Fleet.Do(_site["m2"].Start);
        Fleet.Pass(10);
        Assert.Empty(_site.Reboots);

        Fleet.Type("reboot m2");
        Assert.Equal(["m2"], _site.Reboots);
    }

    [Theory]
    [SlowTest]
    [InlineData("deploy FILE")]
    [InlineData("restart db@3")]
    public void Another_operation_stops_no_second_instance_beside_a_reboot(string command)
    {
        Fleet.Type("reboot --all --no-block");
        UntilStage("m2", RebootStage.Ordered);
        Fleet.FewestServing = 3;
        Fleet.Type(command.Replace("FILE", _site.File("v2"), StringComparison.Ordinal));
        Fleet.Until(() => !Reboot.IsOpen);

        Assert.Equal((OperationPhase.Done, 2), (Reboot.Phase, Fleet.FewestServing));
    }

    [Fact]
    public void A_node_is_refused()
    {
        _site["m3"].Reboot = null;
        Fleet.Do(_site["m3"].Kill);
        Fleet.Do(_site["m3"].Start);
        Fleet.Pass(5);

        Fails("reboot --all", "m3 does not run fleet under systemd");
    }

    public void Dispose() => _site.Dispose();

    private static string WayOn(string refusal, string expected)
    {
        Assert.Equal(expected, Regex.Match(refusal, "go on with 'fleetctl (.*)'").Groups[1].Value);
        return expected;
    }

    private void UntilStage(string id, RebootStage stage) =>
        Fleet.Until(() => Fleet.Registry.Drains.GetValueOrDefault(id)?.Reboot?.Stage == stage);

    private void Fails(string command, string reason) => Fleet.Expect(1, command).Says(reason);
}
