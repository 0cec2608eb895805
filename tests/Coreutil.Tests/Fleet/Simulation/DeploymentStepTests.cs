using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// docs/reference/operations.md: the order of the steps, the evidence of health, and what "done" and "restored" mean.
public sealed class DeploymentStepTests : IDisposable
{
    private const string Check = "Check=http://:808%i/";
    private const string Oneshot = "Type=oneshot\n";
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("")]
    [InlineData("Global=true")]
    public void A_migration_that_never_ran_stops_the_deployment_before_the_service(string demand)
    {
        _fleet.Start(Text("false", "Global=true"), "db");
        _fleet.Start(Text("v1"), "w@1");
        _fleet.Deploy(("migrate", Text("m", demand, $"{Oneshot}\n[Unit]\nRequires=db.service\n")), ("w@", Text("v2")));

        Assert.Equal((OperationPhase.Restored, "w@1/m1/v1", 0), (_fleet.Finish(), _fleet.Running, _fleet.Stops.Count));
        Assert.EndsWith("did not start, because a unit that it needs has failed", _fleet.Progress.Failure, StringComparison.Ordinal);
    }

    [Fact]
    public void A_migration_that_has_ended_well_lets_the_service_follow()
    {
        _fleet.Start(Text("v1"), "w@1");
        _fleet.Deploy(("migrate", Text("m", "", Oneshot)), ("w@", Text("v2")));

        Assert.Equal((OperationPhase.Done, "w@1/m1/v2"), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void A_service_that_ends_with_status_0_fails_at_once()
    {
        _fleet.Start(Text("v1"), "a");
        _fleet.Deploy("a", Text("exits"));

        Assert.Equal((OperationPhase.Restored, "a.service has ended"), (_fleet.Finish(), _fleet.Progress.Failure));
    }

    [Fact]
    public void A_service_that_a_timer_of_another_name_starts_is_only_loaded()
    {
        _fleet.Deploy(("job", Text("v1", "", Oneshot)), ("nightly.timer", "[Timer]\nUnit=job.service\n"));

        Assert.Equal(TargetState.Loaded, _fleet.Registry.Deployments[1].Plan.Steps.Single(step => step.Unit == "job.service").Target);
    }

    [Fact]
    public void A_deployment_waits_for_an_open_move_and_then_tests_its_file()
    {
        _fleet.Start(Text("v1").Replace("TimeoutStopSec=5", "TimeoutStopSec=90", StringComparison.Ordinal), "a");
        _fleet.Drain("m1");
        _fleet.Until(() => _fleet.Stops.Count == 1);
        _fleet.Deploy("a", Text("false"));

        Assert.Equal((OperationPhase.Restored, "a/m2/v1"), (_fleet.Finish(), _fleet.Running));
        Assert.Null(_fleet.Registry.Drains["m1"].Failure);
    }

    [Fact]
    public void A_broken_unit_is_tested_on_the_machine_that_its_new_file_names()
    {
        _fleet.Start(Text("sick", "Check=http://:80/\nMachineID=m1"), "a");
        _fleet.Deploy("a", Text("false", "MachineID=m2"));

        Assert.Equal((OperationPhase.Restored, "a.service failed"), (_fleet.Finish(), _fleet.Progress.Failure));
    }

    [Theory]
    [InlineData("w@1 w@2 w@3 w@4", OperationPhase.Done)]
    [InlineData("x@1 x@2 x@3 w@4", OperationPhase.Restored)]
    public void An_instance_without_a_place_passes_only_if_another_one_tests_its_file(string units, OperationPhase end)
    {
        _fleet.Start(Text("v1", "Conflicts=*"), units.Split(' ')[..3]);
        _fleet.Start(Text("v1", "Conflicts=*"), "w@4");
        _fleet.Deploy("w@", Text("v2", "Conflicts=*"), maxUnavailable: 2);

        Assert.Equal(end, _fleet.Finish());
    }

    [Fact]
    public void A_new_conflict_moves_one_instance_after_the_other()
    {
        _fleet.StartOn("m1", Text("v1"), "w@1", "w@2", "w@3");
        _fleet.Deploy("w@", Text("v2", "Conflicts=w@*"));

        Assert.Equal((OperationPhase.Done, "w@1/m1/v2 w@2/m2/v2 w@3/m3/v2", 2), (_fleet.Finish(), _fleet.Running, _fleet.FewestServing));
    }

    [Fact]
    public void A_unit_shrinks_before_its_neighbour_grows()
    {
        _fleet.Start(Text("v1", "MachineID=m1\nMemory=256M"), "a");
        _fleet.Start(Text("v1", "MachineID=m1\nMemory=700M"), "b");
        _fleet.Deploy(("a", Text("v2", "MachineID=m1\nMemory=700M")), ("b", Text("v2", "MachineID=m1\nMemory=256M")));

        Assert.Equal(OperationPhase.Done, _fleet.Finish());
        Assert.Equal(["b.service/m1", "a.service/m1"], _fleet.Stops);
    }

    [Fact]
    public void Units_that_cannot_change_places_one_at_a_time_are_refused()
    {
        _fleet.Start(Text("v1", "MachineID=m1\nMemory=700M"), "a");
        _fleet.Start(Text("v1", "MachineID=m2\nMemory=700M"), "b");

        var refusal = Assert.Throws<FleetApiException>(
            () => _fleet.Deploy(("a", Text("v2", "MachineID=m2\nMemory=700M")), ("b", Text("v2", "MachineID=m1\nMemory=700M"))));

        Assert.Equal("a.service: in every order of the steps, a.service would have no machine", refusal.Message);
    }

    [Fact]
    public void The_instances_that_stop_with_a_replaced_unit_count()
    {
        _fleet.StartOn("m1", Text("v1"), "db");
        _fleet.Start(Text("v1", "MachineOf=db.service", "\n[Unit]\nRequires=db.service\n"), "w@1", "w@2");

        var refusal = Assert.Throws<FleetApiException>(() => _fleet.Deploy("db", Text("v2")));
        Assert.Matches("w@1.service, w@2.service would stop together, which needs --max-unavailable 2$", refusal.Message);

        _fleet.Deploy("db", Text("v2"), maxUnavailable: 2);
        Assert.Equal((OperationPhase.Done, "db/m1/v2 w@1/m1/v1 w@2/m1/v1"), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void A_restore_begins_with_the_instance_that_has_crashed()
    {
        _fleet.Start(Text("v1"), "w@1", "w@2");
        _fleet.Deploy("w@", Text("v2"));
        _fleet.Until(() => _fleet.Running == "w@1/m1/v2 w@2/m2/v2");
        _fleet.Do(() => _fleet.Machines[0].Host.Crash("w@1.service"));

        Assert.Equal((OperationPhase.Restored, "w@1/m1/v1 w@2/m2/v1", 1), (_fleet.Finish(), _fleet.Running, _fleet.FewestServing));
    }

    [Fact]
    public void An_instance_that_breaks_under_the_old_version_gets_the_repair_next()
    {
        _fleet.Start(Text("v1", Check), "w@1", "w@2", "w@3");
        _fleet.Deploy("w@", Text("v2", Check));
        _fleet.Until(() => _fleet.Running.StartsWith("w@1/m1/v2", StringComparison.Ordinal));
        _fleet.Machines[2].Host.Sick = "v1";

        Assert.Equal((OperationPhase.Done, 2), (_fleet.Finish(), _fleet.FewestServing));
        Assert.Equal(["w@1.service/m1", "w@3.service/m3", "w@2.service/m2"], _fleet.Stops);
    }

    [Fact]
    public void A_restore_halts_before_it_stops_a_second_instance()
    {
        _fleet.Start(Text("v1", Check), "w@1", "w@2");
        _fleet.Deploy("w@1", Text("v2", Check));
        _fleet.Until(() => _fleet.Running.StartsWith("w@1/m1/v2", StringComparison.Ordinal));
        _fleet.Do(() => _fleet.Machines[1].Host.Crash("w@2.service"));
        _fleet.Pass(3);
        _fleet.Do(cancel => _fleet.Operations.AbortDeploymentAsync(1, cancel));

        Assert.Equal((OperationPhase.Halted, "w@1/m1/v2"), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void A_lost_machine_does_not_halt_the_restore()
    {
        _fleet.Start(Text("v1", "Conflicts=w@*"), "w@1", "w@2", "w@3");
        _fleet.Deploy("w@", Text("v2", "Conflicts=w@*"));
        _fleet.Until(() => _fleet.Stops.Count == 2);
        _fleet.Do(_fleet.Machines[1].LosePower);

        Assert.Equal((OperationPhase.Restored, "w@1/m1/v1 w@3/m3/v1", 1), (_fleet.Finish(), _fleet.Running, _fleet.FewestServing));
    }

    [Fact]
    public void A_sticky_unit_cannot_be_moved_by_the_file_that_releases_it()
    {
        _fleet.Start(Text("v1", "Sticky=true\nMachineID=m1"), "db");

        var refusal = Assert.Throws<FleetApiException>(() => _fleet.Deploy("db", Text("false", "MachineID=m2")));

        Assert.StartsWith("db.service has Sticky=true and would not fit its machine", refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_sticky_unit_keeps_its_lost_machine_until_the_deployment_that_releases_it_is_over()
    {
        _fleet.Start(Text("v1", "Sticky=true"), "db");
        _fleet.Deploy("db", Text("slow"));
        _fleet.Until(() => _fleet.Stops.Count == 1);
        _fleet.Do(_fleet.Machines[0].LosePower);
        _fleet.Finish();
        _fleet.Do(_fleet.Machines[0].Start);
        _fleet.Pass(30);

        Assert.Equal("db/m1/v1", _fleet.Running);
    }

    [Theory]
    [InlineData("w@3")]
    [InlineData("w@1")]
    public void An_instance_that_is_made_from_the_old_file_meanwhile_is_replaced_too(string unit)
    {
        _fleet.Start(Text("v1"), "w@1", "w@2");
        _fleet.Deploy("w@", Text("v2"));
        _fleet.Until(() => _fleet.Stops.Count == 2);
        _fleet.Do(cancel => _fleet.User.DestroyJobAsync($"{unit}.service", cancel));
        _fleet.Start(Text("v1"), unit);

        Assert.Equal(OperationPhase.Done, _fleet.Finish());
        Assert.DoesNotContain("v1", _fleet.Running, StringComparison.Ordinal);
    }

    [Fact]
    public void An_instance_that_is_made_from_the_new_file_meanwhile_is_restored_too()
    {
        _fleet.Start(Text("v1"), "w@1", "w@2");
        _fleet.Deploy("w@", Text("v2"));
        _fleet.Until(() => _fleet.Stops.Count == 1);
        var file = new StoredUnit(UnitText.HashOf(Text("v2")), Text("v2"));
        _fleet.Do(cancel => _fleet.User.CreateJobAsync("w@3.service", file, TargetState.Launched, cancel));
        _fleet.Do(cancel => _fleet.Operations.AbortDeploymentAsync(1, cancel));

        Assert.Equal((OperationPhase.Restored, "w@1/m1/v1 w@2/m2/v1 w@3/m3/v1"), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void Machines_that_get_a_global_unit_meanwhile_change_one_after_the_other()
    {
        const string Web = "Global=true\nMachineMetadata=web=yes";
        _fleet.Do(cancel => _fleet.User.SetMachineMetadataAsync("m1", "web", "yes", cancel));
        _fleet.Start(Text("v1", Web), "g");
        _fleet.Deploy("g", Text("slow", Web));
        _fleet.Do(cancel => _fleet.User.SetMachineMetadataAsync("m2", "web", "yes", cancel));
        _fleet.Do(cancel => _fleet.User.SetMachineMetadataAsync("m3", "web", "yes", cancel));
        _fleet.Pass(5);
        _fleet.FewestServing = 3;

        Assert.Equal((OperationPhase.Done, "g/m1/slow g/m2/slow g/m3/slow", 2), (_fleet.Finish(), _fleet.Running, _fleet.FewestServing));
    }

    [Fact]
    public void An_abort_succeeds_although_the_engine_has_advanced_since_the_registry_was_read()
    {
        _fleet.Start(Text("v1"), "a");
        _fleet.Deploy("a", Text("v2"));
        Queue<RegistrySnapshot> stale = new([_fleet.Registry]);
        _fleet.Until(() => _fleet.Progress.Applied == 1);
        var operations = _fleet.OperationsOn(() => stale.TryDequeue(out var old) ? old : _fleet.Registry);

        _fleet.Do(cancel => operations.AbortDeploymentAsync(1, cancel));

        Assert.Equal((OperationPhase.Restored, "a/m1/v1"), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void A_rollback_takes_back_the_template_that_its_deployment_has_stored()
    {
        _fleet.Start(Text("v1"), "w@1", "w@2");
        _fleet.Deploy("w@", Text("v2"));
        _fleet.Finish();
        _fleet.Fleetctl("scale w 3");

        Assert.Equal((0, 0), (_fleet.Fleetctl("rollback").Exit, _fleet.Fleetctl("scale w 4").Exit));
        Assert.Equal("w@1/m1/v1 w@2/m2/v1 w@3/m3/v1 w@4/m1/v1", _fleet.Running);
    }

    [Fact]
    public void A_restore_waits_for_a_unit_whose_restart_the_deployment_has_interrupted()
    {
        _fleet.Start(Text("slow"), "a");
        _fleet.Pass(10);
        _fleet.Deploy(("migrate", Text("m", "", Oneshot)), ("a", Text("false")));
        _fleet.Pass(4);
        _fleet.Do(cancel => _fleet.Operations.RestartAsync("a.service", new("id", "m1", StopLimits.Default), cancel));

        Assert.Equal(OperationPhase.Restored, _fleet.Finish());
        Assert.Equal(UnitPhase.Running, _fleet.Machines[0].Host.Find("a.service")?.Phase);
    }

    [Fact]
    public void A_restore_waits_for_a_unit_that_was_down_for_a_restart_when_the_deployment_began()
    {
        _fleet.Start(Text("slow"), "a");
        _fleet.Pass(10);
        _fleet.Do(cancel => _fleet.Operations.RestartAsync("a.service", new("id", "m1", StopLimits.Default), cancel));
        _fleet.Until(() => _fleet.Registry.Restarts.Values.Single().Stage == RestartStage.Starting);
        _fleet.Deploy("a", Text("false"));

        Assert.Equal(OperationPhase.Restored, _fleet.Finish());
        Assert.Equal(UnitPhase.Running, _fleet.Machines[0].Host.Find("a.service")?.Phase);
    }

    [Fact]
    public void A_deployment_that_caacb7b_has_begun_continues()
    {
        _fleet.Start(Text("v1"), "a");
        _fleet.Deploy("b", Text("v2"));
        _fleet.Finish();
        string plan = $$"""
            {"time":"2020-01-01T00:00:00Z","pace":{"batch":1,"maxUnavailable":1,"wait":"00:00:01","timeout":"00:01:00"},"steps":[{
            "unit":"a.service","to":"{{UnitText.HashOf(Text("v2"))}}","healthy":["a.service"],"target":"Launched","runsOnce":false,
            "from":"{{UnitText.HashOf(Text("v1"))}}"}]}
            """;
        _fleet.Do(cancel => _fleet.Store.SetAsync(_fleet.Paths.DeployPlan(2), plan, new(), cancel));
        _fleet.Do(cancel => _fleet.Store.SetAsync(_fleet.Paths.Drained("m2"), "true", new(), cancel));

        Assert.Equal(OperationPhase.Done, _fleet.Finish());
        _fleet.Until(() => _fleet.Running == "a/m1/v2 b/m3/v2");
    }
}
