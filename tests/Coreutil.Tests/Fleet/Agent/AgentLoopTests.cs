using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Agent;

// How the agent manages the units of its machine while calls fail, and while the store is lost and returns.
public sealed class AgentLoopTests : IAsyncDisposable
{
    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _second = TimeSpan.FromSeconds(1);
    private readonly FakeMachine _machine = new();

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public async Task A_machine_is_fenced_at_every_loss_of_the_store_and_restarts_its_units_at_every_return()
    {
        var fence = _machine.NewFence(3.5 * _second);
        Start(fence);
        await _machine.AssignAsync(("a.service", TargetState.Launched), ("b.service", TargetState.Loaded));

        for (int outage = 1; outage <= 2; outage++)
        {
            fence.OnBeat(_machine.Time.GetTimestamp());
            _machine.Watch.OnBeat(_machine.Time.GetTimestamp());
            _machine.FollowEngine(RegistryLayout.Native);
            await UntilActiveAsync("a.service", $"the unit does not run before outage {outage}");
            await _machine.LoseStoreAsync();
            for (int second = 0; second < 3; second++)
            {
                await _machine.Time.PassAsync(_second);
            }

            await _machine.Time.UntilAwaitedAsync(_second);
            Assert.True(_machine.Manager.IsActive("a.service"), $"outage {outage}: stopped before the time of the fence was over");
            await _machine.Time.PassAsync(_second);
            await _machine.Time.PassAsync(_second);
            await _machine.Time.UntilAwaitedAsync(_second);
            Assert.False(_machine.Manager.IsActive("a.service"), $"outage {outage}: not stopped");
            Assert.Equal(outage, _machine.Log.Count("stopping the fenced units"));
            await _machine.RecoverAsync();
        }

        Assert.DoesNotContain("Stop b.service", _machine.Manager.Calls);
    }

    // After the fence the unit may start on another machine, so the agent must repeat a failed stop.
    [Fact]
    public async Task A_stop_that_fails_during_a_fence_is_repeated()
    {
        Start(_machine.NewFence(_second));
        await _machine.AssignAsync(("a.service", TargetState.Launched));
        await UntilActiveAsync("a.service", "the unit does not run");
        _machine.Manager.Failures["Stop a.service"] = "busy";
        await _machine.LoseStoreAsync();
        for (int second = 0; second < 4; second++)
        {
            await _machine.Time.PassAsync(_second);
        }

        await _machine.Time.UntilAwaitedAsync(_second);
        Assert.True(_machine.Manager.IsActive("a.service"));
        _machine.Manager.Failures.Clear();
        await _machine.Time.PassAsync(_second);

        await Eventually.IsTrueAsync(() => !_machine.Manager.IsActive("a.service"), "the unit is never stopped");
        Assert.Equal(1, _machine.Log.Count("stopping the fenced units"));
    }

    [Fact]
    public async Task Without_a_fence_units_keep_running_when_the_store_is_lost()
    {
        Start();
        await _machine.AssignAsync(("a.service", TargetState.Launched));
        await UntilActiveAsync("a.service", "the unit does not run");
        await _machine.LoseStoreAsync();
        for (int second = 0; second < 5; second++)
        {
            await _machine.Time.UntilAwaitedAsync(_second);
            _machine.Time.Advance(TimeSpan.FromMinutes(1));
        }

        Assert.True(_machine.Manager.IsActive("a.service"));
    }

    [Fact]
    public async Task A_unit_that_cannot_be_loaded_is_not_started_and_delays_no_other()
    {
        _machine.Manager.Failures["Load a.service"] = "disk full";
        Start();
        await _machine.AssignAsync(("a.service", TargetState.Launched), ("b.service", TargetState.Launched));
        await UntilActiveAsync("b.service", "the other unit does not run");
        await _machine.Time.PassAsync(_interval);
        await _machine.Time.UntilAwaitedAsync(_interval);

        Assert.DoesNotContain("Start a.service", _machine.Manager.Calls);
        Assert.Equal(1, _machine.Log.Count("Failed task for Load Unit(a.service): disk full"));
    }

    [Fact]
    public async Task A_task_that_fails_for_another_reason_is_logged_again()
    {
        _machine.Manager.Failures["Load a.service"] = "disk full";
        Start();
        await _machine.AssignAsync(("a.service", TargetState.Loaded));

        // The clock must not move during the first pass, whose pause would otherwise begin between two steps.
        await Eventually.IsTrueAsync(() => _machine.Log.Count("Failed task") == 1, () => "the first load has not failed");
        foreach (string cause in (string[])["disk full", "read-only file system", "disk full"])
        {
            _machine.Manager.Failures["Load a.service"] = cause;
            await _machine.Time.PassAsync(_interval);
            await _machine.Time.PassAsync(_interval);
            await _machine.Time.UntilAwaitedAsync(_interval);
        }

        Assert.Equal(
            ["disk full", "read-only file system", "disk full"],
            _machine.Log.Lines.Where(line => line.StartsWith("Failed task", StringComparison.Ordinal)).Select(line => line[(line.LastIndexOf(": ", StringComparison.Ordinal) + 2)..]));
    }

    // The previous fleetd published this state.
    [Fact]
    public async Task The_state_of_a_removed_unit_is_deleted()
    {
        await _machine.Manager.LoadAsync("a.service", FakeMachine.Text, CancellationToken.None);
        await _machine.Registry.PublishStateAsync(new("a.service", "m1", new("loaded", "active", "running"), "00"), TimeSpan.FromDays(1), RegistryLayout.Native, CancellationToken.None);
        Start();
        await _machine.AssignAsync();

        await Eventually.IsTrueAsync(() => _machine.Keys[_machine.Layout.State("a.service", "m1")] is null, "the state stays");
        Assert.Equal(["Load a.service", "Unload a.service", "Reload"], _machine.Manager.Calls);
    }

    // The agent carries out each change of the assignment with the smallest number of calls.
    [Fact]
    public async Task Each_change_of_the_assignment_is_carried_out_with_the_necessary_calls_only()
    {
        Start();
        (string Name, TargetState Target)[][] orders =
        [
            [("a.service", TargetState.Loaded)],
            [("a.service", TargetState.Launched), ("b.service", TargetState.Launched)],
            [("a.service", TargetState.Loaded), ("b.service", TargetState.Launched)],
            [("b.service", TargetState.Launched)],
            [],
        ];
        string[] calls = ["Load a, Reload", "Load b, Reload, Start a, Start b", "Stop a", "Unload a, Reload", "Unload b, Reload"];
        int before = 0;
        foreach (var (order, expected) in orders.Zip(calls))
        {
            await _machine.AssignAsync(order);
            string[] all = expected.Split(", ");
            await Eventually.IsTrueAsync(() => _machine.Manager.Calls.Count >= before + all.Length, () => $"{expected}: {string.Join(", ", _machine.Manager.Calls)}");
            await _machine.Time.PassAsync(_interval);
            await _machine.Time.UntilAwaitedAsync(_interval);
            Assert.Equal(all, _machine.Manager.Calls.Skip(before).Select(call => call.Replace(".service", "", StringComparison.Ordinal)));
            Assert.Equal(
                order.Where(unit => unit.Target == TargetState.Launched).Select(unit => unit.Name),
                ((string[])["a.service", "b.service"]).Where(name => _machine.Keys[_machine.Layout.Heartbeat(name)] == "m1"));
            Assert.Equal(order.Select(unit => unit.Name), ((string[])["a.service", "b.service"]).Where(name => _machine.Keys[_machine.Layout.State(name, "m1")] is not null));
            before += all.Length;
        }
    }

    // If a unit ended by itself or was stopped by hand, only the unit manager may restart it.
    [Fact]
    public async Task A_unit_that_was_launched_before_is_not_started_again()
    {
        Start();
        await _machine.AssignAsync(("a.service", TargetState.Launched));
        await UntilActiveAsync("a.service", "the unit does not run");
        _machine.Manager.Become("a.service", "inactive", "dead");
        await _machine.Time.PassAsync(_interval);
        await _machine.Time.PassAsync(_interval);
        await _machine.Time.UntilAwaitedAsync(_interval);

        Assert.Single(_machine.Manager.Calls, "Start a.service");
    }

    [Fact]
    public async Task Units_with_unreadable_files_are_not_changed()
    {
        Start();
        await _machine.AssignAsync(("a.service", TargetState.Launched));
        await UntilActiveAsync("a.service", "the unit does not run");
        _machine.Manager.Failures["ReadLoadedUnits"] = "disk error";
        await _machine.AssignAsync();
        await Eventually.IsTrueAsync(() => _machine.Log.Count("Unable to read the units of this machine: disk error") > 0, "the failure is not logged");
        Assert.True(_machine.Manager.IsActive("a.service"));

        _machine.Manager.Failures.Clear();
        await _machine.Time.PassAsync(_interval);
        await Eventually.IsTrueAsync(() => _machine.Manager.Calls.Contains("Unload a.service"), "the unit is not taken away later");
    }

    [Fact]
    public async Task Nothing_changes_until_the_agent_knows_the_source_of_its_assignment()
    {
        await _machine.Manager.LoadAsync("a.service", FakeMachine.Text, CancellationToken.None);
        _machine.Run(_machine.Watch.RunAsync);
        _machine.Run(_machine.Mirror.RunAsync);
        _machine.Run(_machine.NewAgent().RunAsync);
        for (int pass = 0; pass < 5; pass++)
        {
            await _machine.Time.PassAsync(_interval);
        }

        Assert.Equal(["Load a.service"], _machine.Manager.Calls);
    }

    // The engine of upstream fleet writes no assignments.
    [Fact]
    public async Task With_an_upstream_engine_the_agent_reads_the_registry_itself()
    {
        _machine.FollowEngine(RegistryLayout.Original);
        _machine.Run(_machine.Mirror.RunAsync);
        _machine.Run(_machine.Watch.RunAsync);
        _machine.Run(_machine.NewAgent().RunAsync);
        await _machine.Registry.RegisterMachineAsync(Fleets.Machine("m1"), TimeSpan.FromDays(1), CancellationToken.None);
        await _machine.Registry.CreateJobAsync("a.service", FakeMachine.Unit, TargetState.Launched, CancellationToken.None);
        await _machine.Registry.ScheduleAsync("a.service", "m1", CancellationToken.None);
        await UntilActiveAsync("a.service", "the unit does not run");

        await _machine.Registry.UnscheduleAsync("a.service", "m1", CancellationToken.None);
        await Eventually.IsTrueAsync(() => _machine.Manager.Calls.Contains("Unload a.service"), "the unit is not taken away");
    }

    // systemd continues to stop the unit after the agent's call has timed out.
    [Fact]
    public async Task A_unit_that_is_wanted_again_while_it_stops_is_restarted()
    {
        Start();
        for (int time = 1; time <= 2; time++)
        {
            await _machine.AssignAsync(("a.service", TargetState.Launched));
            await UntilActiveAsync("a.service", "the unit does not run");
            _machine.Manager.Failures["Unload a.service"] = $"still stopping {time}";
            await _machine.AssignAsync();
            await Eventually.IsTrueAsync(() => _machine.Log.Count($"Failed task for Unload Unit(a.service): still stopping {time}") == 1, "the stop is not asked for");
            _machine.Manager.Failures.Clear();
            _machine.Manager.Become("a.service", "inactive", "dead");
        }

        await _machine.AssignAsync(("a.service", TargetState.Launched));
        await UntilActiveAsync("a.service", "the unit is lost");
    }

    [Fact]
    public async Task A_unit_that_stops_slowly_delays_no_other_and_is_loaded_after_it_has_stopped()
    {
        Start();
        await _machine.AssignAsync(("a.service", TargetState.Launched));
        await UntilActiveAsync("a.service", "the unit does not run");
        var down = new TaskCompletionSource();
        _machine.Manager.Pauses["Unload a.service"] = down.Task;
        await _machine.AssignAsync();
        await Eventually.IsTrueAsync(() => _machine.Manager.Calls.Contains("Unload a.service"), "the unit is not stopped");

        await _machine.AssignAsync(("a.service", TargetState.Launched), ("b.service", TargetState.Launched));
        await UntilActiveAsync("b.service", "the other unit has to wait");
        await _machine.AssignAsync(("a.service", TargetState.Launched));
        await Eventually.IsTrueAsync(() => !_machine.Manager.IsActive("b.service"), "the other unit is not stopped meanwhile");
        Assert.Single(_machine.Manager.Calls, "Start a.service");
        down.SetResult();
        await Eventually.IsTrueAsync(() => _machine.Manager.Calls.Count(call => call == "Start a.service") == 2, "the unit does not come back");
    }

    [Fact]
    public async Task All_units_of_a_purge_stop_at_the_same_time()
    {
        var agent = Start();
        await _machine.AssignAsync(("a.service", TargetState.Launched), ("b.service", TargetState.Launched));
        await UntilActiveAsync("b.service", "the units do not run");

        // The assignment still contains both units. An agent that reads it would load b.service again.
        await _machine.LoseStoreAsync();
        var down = new TaskCompletionSource();
        _machine.Manager.Pauses["Unload a.service"] = down.Task;
        var purge = agent.PurgeAsync(CancellationToken.None);
        await Eventually.IsTrueAsync(() => _machine.Manager.Calls.Contains("Unload b.service"), "one unit waits for the other");
        Assert.False(purge.IsCompleted);
        down.SetResult();
        await purge.Soon();
        Assert.Empty(_machine.Units.Current);
    }

    // The engine removed the unit from this machine after it had written this assignment. It may have given the unit to another machine.
    [Fact]
    public async Task A_unit_that_now_belongs_to_another_machine_is_not_started()
    {
        var agent = Start();
        _machine.Keys.Written = async key =>
        {
            if (key == _machine.Layout.State("a.service", FakeMachine.Id))
            {
                _machine.Keys.Written = null;
                await _machine.Keys.DeleteAsync(_machine.Layout.Target("a.service"), new(), CancellationToken.None);
            }
        };
        await _machine.AssignAsync(("a.service", TargetState.Launched));
        await Eventually.IsTrueAsync(() => agent.LastFailureOf("a.service") is not null, "the agent does not look");

        Assert.Equal("it is not scheduled to this machine any more", agent.LastFailureOf("a.service"));
        Assert.DoesNotContain("Start a.service", _machine.Manager.Calls);
        await _machine.AssignAsync(("a.service", TargetState.Launched));
        await UntilActiveAsync("a.service", "the unit is not started when it is this machine's again");
    }

    // A machine that returns finds the assignment from the time before its absence.
    [Theory]
    [InlineData("destroyed")]
    [InlineData("stopped")]
    [InlineData("replaced")]
    public async Task A_unit_that_is_no_longer_wanted_is_not_started_from_an_old_assignment(string change)
    {
        await _machine.AssignAsync(("a.service", TargetState.Launched));
        await (change switch
        {
            "destroyed" => _machine.Registry.DestroyJobAsync("a.service", CancellationToken.None),
            "stopped" => _machine.Registry.SetTargetStateAsync("a.service", TargetState.Inactive, CancellationToken.None),
            _ => _machine.Registry.CreateJobAsync("a.service", new(new string('f', 40), "text"), TargetState.Launched, CancellationToken.None),
        });
        var agent = Start();
        await Eventually.IsTrueAsync(() => agent.LastFailureOf("a.service") is not null, "the agent does not look");

        Assert.Equal("it is not wanted any more as these orders say; new ones will come", agent.LastFailureOf("a.service"));
        Assert.DoesNotContain("Start a.service", _machine.Manager.Calls);
    }

    [Fact]
    public async Task A_refused_start_is_retried_after_growing_pauses()
    {
        _machine.Manager.Failures["Start a.service"] = "a unit it needs is missing";
        var agent = Start();
        await _machine.AssignAsync(("a.service", TargetState.Launched));

        // Until the agent has seen its orders, the pause that the clock finds is still that of its first pass.
        await Eventually.IsTrueAsync(() => agent.LastFailureOf("a.service") is not null, "the agent does not try the start");
        for (int pass = 0; pass < 60; pass++)
        {
            await _machine.Time.PassAsync(_interval);
        }

        string beat = $"set {_machine.Layout.Heartbeat("a.service")}";
        Assert.InRange(_machine.Keys.History.Count(happened => happened == beat), 6, 10);

        // The new unit may be the one that a.service needs.
        await _machine.Time.UntilAwaitedAsync(_interval);
        _machine.Manager.Failures.Clear();
        await _machine.AssignAsync(("a.service", TargetState.Launched), ("b.service", TargetState.Loaded));
        await UntilActiveAsync("a.service", "the unit still waits after a change");
    }

    // All machines would write their names to the same key.
    [Fact]
    public async Task No_machine_reports_a_global_unit_as_launched()
    {
        string text = $"{FakeMachine.Text}\n[X-Fleet]\nGlobal=true\n";
        var unit = new StoredUnit(UnitText.HashOf(text), text);
        await _machine.Registry.CreateJobAsync("a.service", unit, TargetState.Launched, CancellationToken.None);
        Start();
        await _machine.Registry.WriteAssignmentAsync(FakeMachine.Id, new(true, [new("a.service", unit.Hash, TargetState.Launched)]), CancellationToken.None);
        await UntilActiveAsync("a.service", "the unit does not run");
        await Eventually.IsTrueAsync(() => _machine.Keys[_machine.Layout.State("a.service", FakeMachine.Id)]?.Contains("running", StringComparison.Ordinal) == true, "no state");

        Assert.Null(_machine.Keys[_machine.Layout.Heartbeat("a.service")]);
    }

    // etcd lost its data, or fleet.conf names the etcd of another cluster.
    [Fact]
    public async Task An_assignment_of_another_registry_stops_no_unit_until_the_operator_confirms_it()
    {
        var agent = Start();
        await _machine.AssignAsync("one", ("a.service", TargetState.Launched));
        await UntilActiveAsync("a.service", "the unit does not run");
        foreach (string? other in (string?[])["two", null])
        {
            await _machine.AssignAsync(other, []);
            await Eventually.IsTrueAsync(() => agent.LastFailureOf("a.service") is not null, "the registry is trusted");
            await _machine.Time.PassAsync(_interval);
            await _machine.Time.UntilAwaitedAsync(_interval);
            Assert.True(_machine.Manager.IsActive("a.service"));
            Assert.Contains("fleetctl adopt", agent.LastFailureOf("a.service"), StringComparison.Ordinal);
            await _machine.AssignAsync("one", ("a.service", TargetState.Launched));
            await Eventually.IsTrueAsync(() => agent.LastFailureOf("a.service") is null, "the machine does not trust its own registry again");
        }

        await _machine.AssignAsync("two", []);
        await Eventually.IsTrueAsync(() => _machine.Log.Count("This is not the registry that this machine works for") == 3, "the registry is trusted");
        await _machine.Registry.AdoptAsync(CancellationToken.None);
        await _machine.Time.PassRestAsync(_interval);
        await Eventually.IsTrueAsync(() => !_machine.Manager.IsActive("a.service"), "the confirmation of the operator has no effect");
        await _machine.AssignAsync("three", ("a.service", TargetState.Launched));
        await UntilActiveAsync("a.service", "a machine without units has nothing to lose");
    }

    // A killed fleetd left this state. The engine does not place the unit on another machine while the state exists.
    [Fact]
    public async Task The_state_of_a_missing_unit_is_removed_when_the_engine_requests_it()
    {
        await _machine.Registry.PublishStateAsync(new("a.service", "m1", new("loaded", "active", "running"), "00"), TimeSpan.FromDays(1), RegistryLayout.Native, CancellationToken.None);
        Start();
        await _machine.Registry.WriteAssignmentAsync(FakeMachine.Id, new(true, []) { Leaving = ["a.service"] }, CancellationToken.None);

        await Eventually.IsTrueAsync(() => _machine.Keys[_machine.Layout.State("a.service", "m1")] is null, "the state stays");
    }

    [Fact]
    public async Task A_purge_stops_the_units_without_the_store()
    {
        var agent = Start();
        await _machine.AssignAsync(("a.service", TargetState.Launched), ("b.service", TargetState.Loaded));
        await UntilActiveAsync("a.service", "the unit does not run");
        await _machine.LoseStoreAsync();

        await agent.PurgeAsync(CancellationToken.None);

        Assert.Empty(_machine.Units.Current);
        Assert.Equal(["Unload a.service", "Unload b.service", "Reload"], _machine.Manager.Calls.TakeLast(3));
    }

    private AgentLoop Start(UnitFence? fence = null)
    {
        _machine.FollowEngine(RegistryLayout.Native);
        _machine.Run(_machine.Watch.RunAsync);
        fence ??= _machine.NewFence();
        var agent = _machine.NewAgent(fence);
        _machine.Run(agent.RunAsync);
        _machine.Guard(fence);
        return agent;
    }

    private Task UntilActiveAsync(string unit, string otherwise) => Eventually.IsTrueAsync(() => _machine.Manager.IsActive(unit), otherwise);
}
