using Coreutil.Fleet.Api;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// docs/reference/operations.md.
public sealed class DeploymentTests : IDisposable
{
    private const string Old = "w@1/m1/v1 w@2/m2/v1 w@3/m3/v1";
    private const string New = "w@1/m1/v2 w@2/m2/v2 w@3/m3/v2";
    private const string Global = "Global=true";
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData(1, 1, 1)]
    [InlineData(2, 2, 2)]
    [InlineData(3, 1, 1)]
    public void A_template_replaces_its_instances_in_batches(int batch, int maxUnavailable, int together)
    {
        StartThree();
        _fleet.Deploy("w@", Text("v2"), batch, maxUnavailable);
        _fleet.Until(() => _fleet.Stops.Count > 0);

        Assert.Equal(together, _fleet.Progress.Applied - _fleet.Progress.Checked);
        Assert.Equal((OperationPhase.Done, New, 3), (_fleet.Finish(), _fleet.Running, _fleet.Stops.Count));
        Assert.InRange(_fleet.FewestRunning, 3 - together, 2);
    }

    [Fact]
    public void A_failure_of_the_second_instance_restores_the_first_and_spares_the_third()
    {
        StartThree();
        _fleet.Machines[1].Host.Poison = "v2";
        _fleet.Deploy("w@", Text("v2"));

        Assert.Equal(
            (OperationPhase.Restored, "w@2.service failed", Old, 2),
            (_fleet.Finish(), _fleet.Progress.Failure, _fleet.Running, _fleet.FewestRunning));
        Assert.DoesNotContain("w@3.service/m3", _fleet.Stops);
        Assert.DoesNotContain("w@.service", _fleet.Registry.Jobs.Keys);
    }

    [Fact]
    public void Working_instances_are_kept_if_the_old_version_fails_too()
    {
        StartThree();
        _fleet.Machines[2].Host.Poison = "/bin/";
        _fleet.Deploy("w@", Text("v2"));

        Assert.Equal((OperationPhase.Halted, "w@1/m1/v2 w@2/m2/v2"), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void A_broken_instance_is_replaced_before_a_healthy_one_stops()
    {
        _fleet.Machines[2].Host.Poison = "v1";
        StartThree();
        _fleet.Deploy("w@", Text("v2"));

        Assert.Equal((OperationPhase.Done, New, 2), (_fleet.Finish(), _fleet.Running, _fleet.FewestRunning));
    }

    [Fact]
    public void A_broken_instance_outside_the_deployment_counts_as_unavailable()
    {
        _fleet.Machines[2].Host.Poison = "v1";
        StartThree();
        _fleet.Deploy("w@1", Text("v2"));

        Assert.Contains("w@3.service is failed (failed), and --max-unavailable 1", _fleet.Why("w@1"), StringComparison.Ordinal);
        Assert.Equal((OperationPhase.Restored, 0), (_fleet.Finish(), _fleet.Stops.Count));
    }

    [Theory]
    [InlineData("none", OperationPhase.Done, "g/m1/v2 g/m2/v2 g/m3/v2", 3)]
    [InlineData("v2", OperationPhase.Restored, "g/m1/v1 g/m2/v1 g/m3/v1", 5)]
    [InlineData("/bin/", OperationPhase.Halted, "g/m1/v2 g/m2/v2", 3)]
    public void A_global_unit_changes_on_one_machine_after_the_other(string failsOnThird, OperationPhase end, string running, int stops)
    {
        _fleet.Start(Text("v1", Global), "g");
        _fleet.Machines[2].Host.Poison = failsOnThird;
        _fleet.Deploy("g", Text("v2", Global));
        _fleet.Finish();
        _fleet.Pass(20);

        Assert.Equal((end, running, 2, stops), (_fleet.Progress.Phase, _fleet.Running, _fleet.FewestRunning, _fleet.Stops.Count));
    }

    [Fact]
    public void New_engines_continue_after_an_outage_that_is_longer_than_the_timeout()
    {
        BeginAndReachSecond();
        _fleet.Do(_fleet.Store.GoAway);
        _fleet.Do(_fleet.Machines[0].Kill);
        _fleet.Pass(120);
        _fleet.Do(_fleet.Store.ComeBack);
        _fleet.Do(_fleet.Machines[0].Start);

        Assert.Equal((OperationPhase.Done, New, 3), (_fleet.Finish(), _fleet.Running, _fleet.Stops.Count));
    }

    [Fact]
    public void An_abort_restores_the_old_version()
    {
        BeginAndReachSecond();
        _fleet.Do(cancel => _fleet.Operations.AbortDeploymentAsync(1, cancel));

        Assert.Equal((OperationPhase.Restored, Old, 2), (_fleet.Finish(), _fleet.Running, _fleet.FewestRunning));
    }

    [Fact]
    public void Units_that_a_user_destroys_or_replaces_meanwhile_stay_so()
    {
        BeginAndReachSecond();
        _fleet.Do(cancel => _fleet.User.DestroyJobAsync("w@2.service", cancel));
        _fleet.Start(Text("mine"), "w@1");

        Assert.Equal((OperationPhase.Restored, "w@1/m1/mine w@3/m3/v1"), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void Only_one_deployment_runs()
    {
        BeginAndReachSecond();

        Assert.StartsWith("deployment 1 is under way", Assert.Throws<FleetApiException>(() => _fleet.Deploy("x", Text("v1"))).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("v1", OperationPhase.Done, 1)]
    [InlineData("false", OperationPhase.Restored, 0)]
    public void A_new_unit_is_started_and_stays_only_if_it_works(string program, OperationPhase end, int jobs)
    {
        _fleet.Deploy("a", Text(program));

        Assert.Equal((end, jobs), (_fleet.Finish(), _fleet.Registry.Jobs.Count));
    }

    [Theory]
    [InlineData("Memory=2G", "w@1.service would have no machine: not enough memory: 2G needed, 1G of 1G free")]
    [InlineData("Memory=lots", "Memory=lots is not a size")]
    [InlineData("Sticky=ture", "Sticky=ture is not true or false")]
    [InlineData("Check=http://:x%i/", "Check=http://:x1/ is not a URL")]
    [InlineData("Check=http://xn--ä.x/", "is not a URL")]
    [InlineData("Announce=/a\u0001b", "is not a key")]
    [InlineData("Announce=/a/../b", "is not a key")]
    [InlineData(Global, "cannot change Global=")]
    public void An_impossible_version_is_refused_at_once(string demand, string reason)
    {
        StartThree();

        Assert.Contains(reason, Assert.Throws<FleetApiException>(() => _fleet.Deploy("w@", Text("v2", demand))).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_history_is_limited_and_keeps_its_files()
    {
        for (int version = 0; version < Deployment.Kept + 5; version++)
        {
            _fleet.Deploy("w@", Text($"v{version}"));
            _fleet.Finish();
        }

        _fleet.Pass(RegistryCare.UnitFilePatience.TotalSeconds + 60);

        Assert.Equal((Deployment.Kept, Deployment.Kept + 1), (_fleet.Registry.Deployments.Count, _fleet.Registry.UnitFiles.Count));
    }

    [Theory]
    [InlineData("[")]
    [InlineData("""{"time":"2020-01-01T00:00:00Z","pace":{"batch":1,"maxUnavailable":1,"wait":"0","timeout":"0"},"steps":[null]}""")]
    public void A_damaged_record_blocks_nothing(string text)
    {
        _fleet.Do(cancel => _fleet.Store.SetAsync(_fleet.Paths.DeployPlan(1), text, new(), cancel));
        _fleet.Deploy("a", Text("v1"));

        Assert.Equal(OperationPhase.Done, _fleet.Finish());
    }

    [Fact]
    public void The_units_that_need_a_global_unit_start_again_and_must_recover()
    {
        _fleet.Start(Text("g1", Global), "g");
        _fleet.Start(Text("v1", "", "\n[Unit]\nRequires=g.service\n"), "w@1", "w@2", "w@3");
        _fleet.Machines[1].Host.Poison = "v1";
        _fleet.Deploy("g", Text("g2", Global));

        Assert.Equal((OperationPhase.Halted, "g/m1/g2 g/m2/g1 g/m3/g1 w@1/m1/v1 w@3/m3/v1"), (_fleet.Finish(), _fleet.Running));
    }

    [Theory]
    [InlineData("", "MachineID=m1", "a", "Conflicts=x*", "x@1.service would have no machine")]
    [InlineData("", "Global=true\nMemory=300M", "c", "Global=true\nMemory=600M", "x@2.service would lose Machine(m1)")]
    [InlineData(Global, "Memory=600M", "a", "Global=true\nMemory=600M", "a.service would lose Machine(m1)")]
    [InlineData("", "MachineID=m1\nSticky=true", "x@", "Sticky=true\nMemory=700M", "x@1.service has Sticky=true and would not fit")]
    public void Files_that_cost_a_unit_its_place_are_refused(string first, string others, string unit, string demands, string reason)
    {
        _fleet.Start(Text("v1", first), "a");
        _fleet.Start(Text("v1", others), "x@1", "x@2");

        Assert.StartsWith(reason, Assert.Throws<FleetApiException>(() => _fleet.Deploy(unit, Text("v2", demands))).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void The_rollback_of_a_template_leaves_an_instance_with_its_own_file()
    {
        _fleet.Deploy("w@", Text("v2"));
        _fleet.Start(Text("v2"), "w@1");
        _fleet.Start(Text("own"), "w@2");
        _fleet.Do(cancel => _fleet.Operations.DeployAsync(new([new("w@.service", Text("v1"))], _fleet.Registry.Deployments[1].Plan.Pace, Undoes: 1), cancel));

        Assert.Equal((OperationPhase.Done, "w@1/m1/v1 w@2/m2/own"), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void A_failed_command_is_neither_undone_nor_taken_for_done()
    {
        _fleet.Start(Text("v1", "", "Type=oneshot\n"), "a");
        string broken = Text("false", "", "Type=oneshot\n");
        _fleet.Deploy("a", broken);

        Assert.Equal((OperationPhase.Restored, broken), (_fleet.Finish(), _fleet.Registry.Jobs["a.service"].Unit.Text));
        Assert.Throws<FleetApiException>(() => _fleet.Deploy("a", broken));
    }

    [Fact]
    public void A_new_unit_that_a_user_destroys_is_not_created_again()
    {
        _fleet.Deploy("a", Text("v1"));
        _fleet.Until(() => _fleet.Running != "");
        _fleet.Do(cancel => _fleet.User.DestroyJobAsync("a.service", cancel));
        _fleet.Finish();

        Assert.Empty(_fleet.Registry.Jobs);
    }

    [Fact]
    public void The_events_name_deployments_drained_machines_and_unready_units()
    {
        var before = Survey.Of(_fleet.Registry);
        _fleet.Drain("m1");
        _fleet.Deploy("a", Text("v1", "Announce=/without/port"));
        _fleet.Pass(10);

        Assert.Equal(["deployment 1 running", "drained", "unready"], ClusterEvents.Between(before, Survey.Of(_fleet.Registry), default).Select(happened => happened.Text));
    }

    [Theory]
    [InlineData(true, OperationPhase.Done, "g/m1/v2 g/m2/v2")]
    [InlineData(false, OperationPhase.Restored, "g/m1/v1 g/m2/v1")]
    public void A_global_unit_skips_a_machine_only_if_it_has_shut_down(bool isShutDown, OperationPhase end, string running)
    {
        _fleet.Start(Text("v1", Global), "g");
        _fleet.Deploy("g", Text("v2", Global));
        _fleet.Do(_ => isShutDown ? _fleet.Machines[2].StopAsync() : Task.CompletedTask);
        _fleet.Do(_fleet.Machines[2].LosePower);

        Assert.Equal((end, running), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void A_global_command_that_has_failed_on_one_machine_is_not_taken_for_done()
    {
        string text = Text("v1", Global, "Type=oneshot\n");
        _fleet.Machines[1].Host.Poison = "v1";
        _fleet.Deploy("g", text);
        Assert.Equal(OperationPhase.Restored, _fleet.Finish());

        Assert.Contains("has failed with this file", Assert.Throws<FleetApiException>(() => _fleet.Deploy("g", text)).Message, StringComparison.Ordinal);
    }

    private void StartThree() => _fleet.Start(Text("v1"), "w@1", "w@2", "w@3");

    private void BeginAndReachSecond()
    {
        StartThree();
        _fleet.Deploy("w@", Text("v2"));
        _fleet.Until(() => _fleet.Stops.Count == 2);
    }
}
