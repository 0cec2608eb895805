using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// docs/reference/operations.md, for drain, rebalance, scale and restart.
public sealed class StopRuleTests : IDisposable
{
    private const string Check = "Check=http://:808%i/";
    private const string Held =
        "w@2.service fails its check http://m2:8082/: status 500, and --max-unavailable 1 lets no other instance stop";
    private const string Sidekick = "\n[Unit]\nBindsTo=w@%i.service\n";
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("drain --timeout 30s m1")]
    [InlineData("restart --timeout 30s w@1")]
    public void The_last_healthy_instance_does_not_stop_unless_the_operator_allows_it(string line)
    {
        StartTwoWithSecondSick();
        Assert.Contains($"An operation may not stop it now: {Held}.", _fleet.Fleetctl("why w@1").Text, StringComparison.Ordinal);
        Assert.Contains("An operation may stop it now.", _fleet.Fleetctl("why w@2").Text, StringComparison.Ordinal);

        var (exit, text) = _fleet.Fleetctl(line);
        Assert.Contains($"{Held} (after 30s)", text, StringComparison.Ordinal);

        // Nothing is left that would stop the instance later.
        _fleet.Machines[1].Host.Sick = null;
        _fleet.Pass(120);
        Assert.Equal((1, 0), (exit, _fleet.Stops.Count));

        _fleet.Machines[1].Host.Sick = "/bin/";
        _fleet.Pass(10);
        Assert.Equal(0, _fleet.Fleetctl($"{line} --max-unavailable 2").Exit);
        Assert.Equal(["w@1.service/m1"], _fleet.Stops);
    }

    [Theory]
    [InlineData("drain m1")]
    [InlineData("restart w@1")]
    public void A_held_operation_continues_when_the_other_instance_is_healthy(string line)
    {
        StartTwoWithSecondSick();
        var (exit, _) = _fleet.Begin(line, TestContext.Current.CancellationToken);
        _fleet.Pass(20);
        _fleet.Machines[1].Host.Sick = null;
        _fleet.Until(() => exit.IsCompleted);

        Assert.Equal((true, 1, 1), (exit is { IsCompletedSuccessfully: true, Result: 0 }, _fleet.Stops.Count, _fleet.FewestServing));
    }

    [Theory]
    [InlineData("stop w@1")]
    [InlineData("destroy w@1")]
    [InlineData("scale w 0")]
    public void The_end_of_a_service_is_never_held_back(string line)
    {
        StartTwoWithSecondSick();
        _fleet.Deploy("w@", Text("v", Check));
        _fleet.Finish();

        Assert.Equal(0, _fleet.Fleetctl(line).Exit);
        _fleet.Until(() => _fleet.Stops.Contains("w@1.service/m1"));
    }

    [Fact]
    public void Scale_keeps_the_instance_that_passes_its_check()
    {
        _fleet.Start(Text("v", Check), "w@1", "w@2", "w@3");
        _fleet.Machines[0].Host.Sick = "/bin/";
        _fleet.Pass(10);

        Assert.Equal(0, _fleet.Fleetctl("scale w 1").Exit);
        _fleet.Pass(10);
        Assert.Equal("w@2/m2/v", _fleet.Running);
    }

    [Fact]
    public void Scale_keeps_an_instance_whose_fleetd_has_just_started_rather_than_a_sick_one()
    {
        _fleet.Start(Text("v", Check), "w@1", "w@2");
        _fleet.Machines[0].Host.Sick = "/bin/";
        _fleet.Pass(10);
        _fleet.Do(_fleet.Machines[1].Kill);
        _fleet.Do(_fleet.Machines[1].Start);
        _fleet.Until(() => _fleet.Registry.StatesOf("w@2.service").Single().TroubleCode == TroubleCode.CheckPending);

        Assert.Contains("Destroyed w@1.service", _fleet.Fleetctl("scale w 1").Text, StringComparison.Ordinal);
    }

    [Fact]
    public void An_undrain_does_not_let_the_next_drain_forget_the_open_move()
    {
        _fleet.StartOn("m1", Text("slow"), "w@1", "w@2");
        _fleet.Pass(20);
        _fleet.FewestServing = 2;
        _fleet.Drain("m1");
        _fleet.Until(() => _fleet.Stops.Count == 1);
        _fleet.Drain("m1", isDrained: false);
        _fleet.Pass(2);

        Assert.Equal((0, 1), (_fleet.Fleetctl("drain m1").Exit, _fleet.FewestServing));
    }

    [Fact]
    public void A_drain_moves_the_instance_that_is_down_first()
    {
        _fleet.StartOn("m1", Text("v", Check), "w@1", "w@2");
        _fleet.Do(() => _fleet.Machines[0].Host.Crash("w@2.service"));
        _fleet.Pass(5);

        Assert.StartsWith("Moving w@2.service", _fleet.Fleetctl("drain m1").Text, StringComparison.Ordinal);
        Assert.Equal(("w@1/m3/v w@2/m2/v", 1), (_fleet.Running, _fleet.FewestServing));
    }

    [Theory]
    [InlineData("drain --timeout 20s m1", "sick")]
    [InlineData("rebalance --timeout 20s", "sick")]
    [InlineData("drain --timeout 20s m1", "refused")]
    public void A_moved_unit_that_does_not_become_healthy_goes_back_without_fleetctl(string line, string trouble)
    {
        _fleet.StartOn("m1", Text("v", Check), "w@1", "w@2");
        _fleet.Machines[1].Host.Sick = trouble == "sick" ? "/bin/" : null;
        _fleet.Machines[1].Host.Refusals = trouble == "sick" ? 0 : 100;
        using var interrupt = new CancellationTokenSource();
        _fleet.Begin(line, interrupt.Token);
        _fleet.Until(() => _fleet.Stops.Count == 1);
        _fleet.Do(interrupt.Cancel);
        _fleet.Pass(60);
        Assert.Equal(("w@1/m1/v w@2/m1/v", null, 1), (_fleet.Running, _fleet.Registry.Move, _fleet.FewestServing));

        (_fleet.Machines[1].Host.Sick, _fleet.Machines[1].Host.Refusals) = (null, 0);
        Assert.Equal((0, 1), (_fleet.Fleetctl(line).Exit, _fleet.FewestServing));
    }

    [Fact]
    public void A_halted_drain_does_not_block_the_drain_of_another_machine()
    {
        _fleet.Start(Text("v"), "a", "b");
        _fleet.Machines[2].Host.Poison = "/bin/v\n";
        Assert.Equal(1, _fleet.Fleetctl("drain m1").Exit);
        _fleet.Machines[2].Host.Poison = "nothing";

        Assert.Equal((0, "a/m1/v b/m3/v"), (_fleet.Fleetctl("drain m2").Exit, _fleet.Running));
    }

    [Fact]
    public void A_unit_moves_together_with_the_units_that_require_it()
    {
        _fleet.StartOn("m1", Text("v"), "db");
        _fleet.StartOn("m1", Text("v", "", "\n[Unit]\nRequires=db.service\n"), "w@1");

        Assert.Equal((0, "db/m2/v w@1/m2/v"), (_fleet.Fleetctl("drain m1").Exit, _fleet.Running));
    }

    [Fact]
    public void Why_names_the_units_that_stop_with_a_unit_also_through_another_one()
    {
        _fleet.StartOn("m1", Text("v"), "db", "other");
        _fleet.StartOn("m1", Text("v", "", "\n[Unit]\nRequires=db.service\n"), "w@1");
        _fleet.StartOn("m1", Text("v", "", Sidekick), "side@1");
        var registry = _fleet.Registry;

        Assert.Equal(["side@1.service", "w@1.service"], PlacementReports.Of(registry, registry.Jobs["db.service"]).Dependents);
        Assert.Empty(PlacementReports.Of(registry, registry.Jobs["other.service"]).Dependents);
    }

    [Fact]
    public void A_drain_says_at_once_that_a_group_would_take_a_whole_service_down()
    {
        _fleet.StartOn("m1", Text("v"), "db");
        _fleet.Start(Text("v", "MachineOf=db.service"), "w@1", "w@2");

        var (exit, text) = _fleet.Fleetctl("drain m1");

        Assert.Contains("w@1.service, w@2.service would stop together, which needs --max-unavailable 2", text, StringComparison.Ordinal);
        Assert.Equal((1, 0), (exit, _fleet.Stops.Count));
    }

    [Fact]
    public void Restarts_at_the_same_time_take_turns()
    {
        _fleet.Start(Text("slow"), "w@1", "w@2", "w@3");
        _fleet.Pass(20);
        _fleet.FewestServing = 3;
        var cancel = TestContext.Current.CancellationToken;
        Task<int>[] exits = [.. Enumerable.Range(1, 3).Select(number => _fleet.Begin($"restart w@{number}", cancel).Exit)];
        _fleet.Until(() => exits.All(exit => exit.IsCompleted));

        Assert.Equal((3, 3, 2), (exits.Count(exit => exit.Result == 0), _fleet.Stops.Count, _fleet.FewestServing));
    }

    [Fact]
    public void A_restart_prints_what_upstream_prints_and_takes_the_failed_instance_first()
    {
        _fleet.Start(Text("v"), "w@1", "w@2");
        _fleet.Do(() => _fleet.Machines[1].Host.Crash("w@2.service"));
        _fleet.Pass(5);

        var (exit, text) = _fleet.Fleetctl("restart w@1 w@2");

        Assert.Equal((0, 1), (exit, _fleet.FewestServing));
        Assert.Equal(
            """
            Unit w@2.service loaded on m2/m2
            Unit w@2.service launched on m2/m2
            Unit w@1.service loaded on m1/m1
            Unit w@1.service launched on m1/m1
            Unit w@2.service was restarted.
            Unit w@1.service was restarted.

            """,
            text);
    }

    [Theory]
    [InlineData("")]
    [InlineData("Global=true")]
    public void A_restart_ends_without_fleetctl_and_brings_the_sidekick_back(string demand)
    {
        _fleet.Start(Text("v", demand), "w@1");
        _fleet.Start(Text("v", "MachineID=m1", Sidekick), "s@1");
        string before = _fleet.Running;

        _fleet.Do(cancel => _fleet.Operations.RestartAsync("w@1.service", new("id", "m1", StopLimits.Default), cancel));
        _fleet.Pass(30);
        _fleet.Do(cancel => _fleet.Operations.RestartAsync("w@1.service", new("id", "m1", StopLimits.Default), cancel));
        _fleet.Pass(30);

        Assert.Equal(["s@1.service/m1", "w@1.service/m1"], _fleet.Stops.Order(StringComparer.Ordinal));
        Assert.Equal((before, RestartStage.Done), (_fleet.Running, _fleet.Registry.Restarts.Values.Single().Stage));
    }

    // A start of the sidekick would start its unit too.
    [Fact]
    public void A_unit_that_a_user_stops_during_its_restart_stays_stopped_with_its_sidekick()
    {
        _fleet.Start(Text("v"), "w@1");
        _fleet.Start(Text("v", "MachineOf=w@%i.service", Sidekick), "s@1");
        _fleet.Do(cancel => _fleet.Operations.RestartAsync("w@1.service", new("id", "m1", StopLimits.Default), cancel));
        _fleet.Until(() => _fleet.Stops.Count > 0);
        _fleet.Do(cancel => _fleet.User.SetTargetStateAsync("w@1.service", TargetState.Loaded, cancel));
        _fleet.Pass(30);

        Assert.Equal(("", RestartStage.Halted), (_fleet.Running, _fleet.Registry.Restarts.Values.Single().Stage));
    }

    [Fact]
    public void A_restart_is_done_although_a_sidekick_gets_a_new_file_meanwhile()
    {
        _fleet.Start(Text("v"), "w@1");
        _fleet.Start(Text("v", "MachineOf=w@%i.service", Sidekick), "s@1");
        string next = Text("w", "MachineOf=w@%i.service", Sidekick);
        _fleet.Do(cancel => _fleet.Operations.RestartAsync("w@1.service", new("id", "m1", new(1, TimeSpan.FromSeconds(20))), cancel));
        _fleet.Until(() => _fleet.Stops.Count > 0);
        _fleet.Do(cancel => _fleet.User.CreateJobAsync("s@1.service", new(UnitText.HashOf(next), next), TargetState.Launched, cancel));
        _fleet.Pass(60);

        Assert.Equal(("s@1/m1/w w@1/m1/v", RestartStage.Done), (_fleet.Running, _fleet.Registry.Restarts.Values.Single().Stage));
    }

    [Fact]
    public void The_delay_of_an_announced_key_does_not_count_against_the_timeout_of_a_restart()
    {
        _fleet.Start(Text("v", "Announce=/services/a\nAnnouncePort=80\nAnnounceDelaySec=30"), "a");

        Assert.Equal(0, _fleet.Fleetctl("restart --timeout 10s a").Exit);
    }

    [Fact]
    public void A_restart_ends_when_somebody_destroys_the_unit_between_its_stop_and_its_start()
    {
        _fleet.Start(Text("v"), "a", "b");
        var (exit, screen) = _fleet.Begin("restart b", TestContext.Current.CancellationToken);
        _fleet.Until(() => _fleet.Registry.Restarts.Values.Any(restart => restart.Stage == RestartStage.Starting), step: 0.001);
        _fleet.Do(_fleet.Machines[1].Kill);
        _fleet.Until(() => screen.Output.Contains("b.service loaded", StringComparison.Ordinal));

        _fleet.Do(cancel => _fleet.User.DestroyJobAsync("b.service", cancel));

        _fleet.Until(() => exit.IsCompleted);
        Assert.Contains("somebody has destroyed b.service before it was launched", screen.Error, StringComparison.Ordinal);
    }

    // The unit manager starts a unit that is only loaded for the unit that needs it. Nobody has stopped anything here.
    [Fact]
    public void A_sick_instance_counts_as_down_although_a_unit_that_it_needs_is_only_loaded()
    {
        string data = Text("v", "Global=true");
        _fleet.Do(cancel => _fleet.User.CreateJobAsync("data.service", new(UnitText.HashOf(data), data), TargetState.Loaded, cancel));
        _fleet.Machines[1].Host.Sick = "/bin/";
        _fleet.Start(Text("v", Check, "[Unit]\nRequires=data.service\n"), "w@1", "w@2");

        Assert.Contains(Held, _fleet.Fleetctl("restart --timeout 30s w@1").Text, StringComparison.Ordinal);
    }

    [Fact]
    public void A_stop_ends_when_the_machine_returns_from_a_power_failure()
    {
        _fleet.Start(Text("v", "Sticky=true"), "a");
        _fleet.Do(_fleet.Machines[0].LosePower);
        var (exit, _) = _fleet.Begin("stop a", TestContext.Current.CancellationToken);
        _fleet.Pass(1);
        _fleet.Do(_fleet.Machines[0].Start);
        _fleet.Pass(90);

        Assert.True(exit.IsCompletedSuccessfully);
        Assert.Equal(TargetState.Loaded, _fleet.Registry.CurrentStateOf(_fleet.Registry.Jobs["a.service"]));
    }

    [Fact]
    public void The_drain_of_a_machine_that_vanishes_with_its_unit_is_no_success()
    {
        _fleet.Start(Text("v"), "a");
        _fleet.Do(_fleet.Machines[0].LosePower);

        var drain = _fleet.Fleetctl("drain m1");

        Assert.Equal(1, drain.Exit);
        Assert.Contains("has stopped answering, so its units may still run there", drain.Text, StringComparison.Ordinal);
    }

    [Fact]
    public void The_sidekick_of_a_destroyed_instance_does_not_count_as_down()
    {
        _fleet.Start(Text("v"), "w@1", "w@2");
        _fleet.Start(Text("v", "MachineOf=w@%i.service", Sidekick), "s@1", "s@2");
        _fleet.Fleetctl("destroy w@2");
        _fleet.Pass(15);

        Assert.Empty(Availability.Of(_fleet.Registry).Unavailable);
        Assert.Equal(0, _fleet.Fleetctl("restart --timeout 10s w@1").Exit);
    }

    // A new fleetd publishes its units before their first checks. One of the two machines is not the leader, so the engine sees that.
    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public void An_instance_whose_fleetd_has_just_started_is_not_taken_for_down(int machine)
    {
        _fleet.Machines[1].Host.Sick = "/bin/";
        _fleet.Start(Text("v", Check), "w@1", "w@2", "w@3");
        _fleet.Drain(_fleet.Machines[machine].Id);
        _fleet.Pass(5);
        _fleet.Do(_fleet.Machines[machine].Kill);
        _fleet.Do(_fleet.Machines[machine].Start);
        _fleet.Pass(30);

        Assert.Empty(_fleet.Stops);
    }

    private void StartTwoWithSecondSick()
    {
        _fleet.Machines[1].Host.Sick = "/bin/";
        _fleet.Start(Text("v", Check), "w@1", "w@2");
    }
}
