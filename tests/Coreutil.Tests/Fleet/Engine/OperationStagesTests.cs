using Coreutil.Fleet.Engine.Runners;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Engine;

// The next step of a restart, a scale and a rebalance (docs/reference/fleet-api.md).
public sealed class OperationStagesTests
{
    private static readonly OperationRequest _scale = new(OperationKind.Scale) { Units = ["web@.service"], Count = 1 };
    private static readonly OperationRequest _restart = new(OperationKind.Restart) { Units = ["web@1.service"] };
    private readonly SketchedCluster _fleet = new();

    public OperationStagesTests() => _fleet.Add("web@", Text("web"), target: TargetState.Inactive);

    [Theory]
    [InlineData("web@.service", -1)]
    [InlineData("web@.service", 1001)]
    [InlineData("web@.service", null)]
    [InlineData("web@1.service", 1)]
    public void A_scale_needs_a_template_and_a_sound_count(string unit, int? count) =>
        Assert.Matches("needs one template", OperationStages.Plan(_scale with { Units = [unit], Count = count }, _fleet.State).Refusal);

    [Fact]
    public void A_scale_fails_if_its_template_is_destroyed_meanwhile()
    {
        var scale = Plan(_scale);

        _fleet.Destroy("web@");

        Assert.Matches("destroyed the template", Advance(scale).Reason?.Text);
    }

    [Fact]
    public void A_scale_creates_no_instance_whose_settings_contradict_each_other()
    {
        _fleet.Add("web@", Text("web", "MachineOf=db@%i.service\nConflicts=db@1.service"), target: TargetState.Inactive);

        Assert.Equal(OperationPhase.Halted, Advance(Plan(_scale)).Phase);
    }

    [Fact]
    public void A_scale_launches_a_stopped_instance()
    {
        _fleet.Add("web@1", Text("web"), on: "m1", TargetState.Loaded);

        Assert.Equal(["web@1.service"], Assert.IsType<OperationAction.ChangeUnits>(Next(Plan(_scale))).Launched);
    }

    [Fact]
    public void A_scale_waits_for_no_global_instance()
    {
        _fleet.Add("web@1", Text("web", "Global=true"));

        Assert.Empty(Advance(Plan(_scale)).Pending);
    }

    [Theory]
    [InlineData(3, 0)]
    [InlineData(0, 15)]
    public void A_crashing_instance_fails_a_scale_and_with_a_wait_at_once(int wait, int timeout)
    {
        _fleet.Add("web@1", Text("web"), on: "m1");
        _fleet.Publish(_fleet["web@1"], "activating", "auto-restart");

        AssertWaits(Plan(_scale with { Wait = TimeSpan.FromSeconds(wait) }), ReasonCode.UnitFailed, timeout);
    }

    [Fact]
    public void A_scale_gives_up_an_instance_that_cannot_be_loaded()
    {
        var job = _fleet.Add("web@1", Text("web"), on: "m1");
        _fleet.Unpublish("web@1");
        _fleet.Note(job.Name, "m1", new(job.Unit.Hash, "has a wrong checksum", IsFinal: true));

        AssertWaits(Plan(_scale), ReasonCode.NotPrepared, seconds: 15);
    }

    [Fact]
    public void A_scale_brings_back_the_latest_instance_whose_data_was_not_given_up()
    {
        foreach (string unit in (string[])["web@5", "web@6", "web@7"])
        {
            _fleet.Add(unit, Service("Sticky=true", "web-%i"), on: "m1");
            _fleet.Destroy(unit);
            _fleet.Time.Advance(TimeSpan.FromMinutes(1));
        }

        _fleet.Choose("web@7", machineId: null);

        Assert.Equal("web@6.service", Plan(_scale).Pending[0].Unit);
    }

    [Theory]
    [InlineData("gone.service", "not found")]
    [InlineData("logs.service", "global and not launched")]
    public void A_restart_that_the_engine_cannot_plan_fails(string unit, string reason)
    {
        _fleet.Add("logs", Text("logs", "Global=true"), target: TargetState.Loaded);

        Assert.Matches(reason, Plan(_restart with { Units = [unit] }).Reason?.Text);
    }

    [Fact]
    public void A_restart_skips_an_unloaded_instance()
    {
        _fleet.Add("web@1", Text("web"), target: TargetState.Inactive);

        Assert.True(Advance(Plan(_restart)) is { IsOpen: true, Pending: [], Finished: [{ Action: StepAction.Skip }] });
    }

    [Fact]
    public void A_restart_right_after_a_stop_waits_until_the_machine_has_seen_the_stop()
    {
        _fleet.Add("web@1", Text("web"), on: "m1", TargetState.Loaded);

        AssertWaits(Plan(_restart), ReasonCode.NotStopped, seconds: 300);
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 300)]
    public void A_restart_stops_no_unit_without_its_downloads(bool isFinal, int timeout)
    {
        _fleet.Add("web@1", Text("web", SketchedCluster.Download), on: "m1");
        var restart = Plan(_restart);

        _fleet.Fail(Next(restart).Preparation!, isFinal);

        AssertWaits(restart, ReasonCode.NotPrepared, timeout);
    }

    [Theory]
    [InlineData(TargetState.Launched, "", "Stop Start")]
    [InlineData(TargetState.Loaded, "", "Skip")]
    [InlineData(TargetState.Launched, "Once=true", "Skip")]
    public void The_restart_of_an_application_starts_nothing_that_has_stopped_being_a_service(TargetState target, string more, string steps)
    {
        _fleet.Add("web@1", Text("web", more), on: "m1", target);

        var planned = Plan(_restart with { OnlyServices = true }).Pending;

        Assert.Equal(steps, string.Join(' ', planned.Select(step => step.Action)), ignoreCase: true);
    }

    [Theory]
    [InlineData(TargetState.Loaded, "")]
    [InlineData(TargetState.Launched, "Once=true")]
    [InlineData(null, "")]
    public void The_restart_of_an_application_skips_what_stops_being_a_service_before_its_turn(TargetState? target, string more)
    {
        _fleet.Add("web@1", Text("web"), on: "m1");
        _fleet.Add("web@2", Text("web"), on: "m2");
        var restart = Plan(_restart with { Units = ["web@1.service", "web@2.service"], OnlyServices = true });

        _fleet.Destroy("web@1");
        if (target is { } wanted)
        {
            _fleet.Add("web@1", Text("web", more), on: "m1", wanted);
        }

        var steps = Advance(restart).Pending.Select(step => $"{step.Action} {step.Unit}");
        Assert.Equal(["skip web@1.service", "stop web@2.service", "start web@2.service"], steps);
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 300)]
    public void A_restart_waits_for_a_failed_sibling_unless_it_is_immediate(bool isImmediate, int timeout)
    {
        _fleet.Add("web@1", Text("web"), on: "m1");
        _fleet.Add("web@2", Text("web"), on: "m2");
        _fleet.Publish(_fleet["web@2"], "failed", "failed");

        AssertWaits(Plan(_restart with { IsImmediate = isImmediate }), ReasonCode.StopRefused, timeout);
    }

    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public void A_rebalance_makes_no_more_moves_than_it_may(int most, bool movesAgain)
    {
        Array.ForEach(["web@1", "web@2", "web@3"], unit => _fleet.Add(unit, Text("web"), on: "m1"));

        var rebalance = Plan(new(OperationKind.Rebalance) { Count = most }) with { Finished = [new(StepAction.Move, ["a.service"])] };

        Assert.Equal(movesAgain, Next(rebalance) is OperationAction.BeginMove);
    }

    [Fact]
    public void A_rebalance_stops_no_instance_while_a_sibling_is_down()
    {
        Array.ForEach(["web@1", "web@2", "web@3"], unit => _fleet.Add(unit, Text("web"), on: "m1"));
        _fleet.Add("web@4", Text("web"), on: "m2");
        _fleet.Publish(_fleet["web@4"], "failed", "failed");

        AssertWaits(Plan(new(OperationKind.Rebalance)), ReasonCode.StopRefused, seconds: 300);
    }

    [Fact]
    public void A_deployment_without_changes_ends_when_its_unit_is_up()
    {
        _fleet.Add("web@1", Text("web"), on: "m1");
        _fleet.Publish(_fleet["web@1"], "activating", "start");
        var check = Plan(_restart with { Kind = OperationKind.Deploy });
        AssertWaits(check, ReasonCode.Incomplete, seconds: 300);

        _fleet.Publish(_fleet["web@1"], "active", "running");

        Assert.Equal(OperationPhase.Done, Advance(check).Phase);
    }

    [Theory]
    [InlineData(true, "somebody has destroyed")]
    [InlineData(false, "somebody has stopped")]
    public void A_restart_starts_no_unit_that_a_user_has_ended_meanwhile(bool isDestroyed, string reason)
    {
        var web = _fleet.Add("web@1", Text("web"), on: "m1");
        var restart = Plan(_restart);

        _fleet.Stop(web);
        if (isDestroyed)
        {
            _fleet.Destroy(web.Name);
        }

        Assert.Matches(reason, Advance(restart).Reason?.Text);
    }

    [Fact]
    public void A_restart_begins_where_a_unit_is_down()
    {
        _fleet.Add("web@1", Text("web"), on: "m1");
        var global = _fleet.Add("logs", Text("logs", "Global=true"));
        Array.ForEach(["m1", "m3"], id => _fleet.Publish(global, "active", "running", id));
        _fleet.Fail(global, on: "m2");

        var first = Plan(_restart with { Units = ["web@1.service", global.Name] }).Pending[0];

        Assert.Equal((global.Name, "m2"), (first.Unit, first.Machine));
    }

    [Fact]
    public void A_restart_does_not_interrupt_the_first_start()
    {
        _fleet.Add("web@1", Text("web"), on: "m1");
        _fleet.Unpublish("web@1");

        var restart = Plan(_restart);

        Assert.Equal(StepAction.Start, Assert.Single(restart.Pending).Action);
        AssertWaits(restart, ReasonCode.NotHealthy, seconds: 300);
    }

    [Theory]
    [InlineData(RestartStage.Proposed, false, false)]
    [InlineData(RestartStage.Stopping, false, false)]
    [InlineData(RestartStage.Done, true, false)]
    [InlineData(RestartStage.Done, false, true)]
    public void A_restart_replaces_the_record_of_another_only_if_nobody_needs_it(RestartStage stage, bool isAwaited, bool begins)
    {
        var web = _fleet.Add("web@1", Text("web"), on: "m1");
        var own = Plan(_restart);
        var other = new Restart("2", web.Name, "m1", StopLimits.Default, stage, [web.Name], Healthy: []);
        _fleet.Registry = _fleet.Registry with { Restarts = _fleet.Registry.Restarts.Add(other.Name, other) };
        Keep(own with { Id = "2", Phase = isAwaited ? OperationPhase.Running : OperationPhase.Halted });

        Assert.Equal(begins, Next(own) is OperationAction.BeginRestart);
    }

    [Fact]
    public void A_scale_that_waits_for_a_command_holds_back_a_restart_of_its_instances()
    {
        _fleet.Publish(_fleet.Add("web@1", Text("web", settings: "Type=oneshot\n"), on: "m1"), "activating", "start");
        Keep(Plan(_scale with { Count = 0 }));

        Assert.IsType<OperationAction.Wait>(Next(new("2", _restart, OperationPhase.Running, [], [], _fleet.Now)));
    }

    [Theory]
    [InlineData(OperationPhase.Running, "web@2", "active", "fails its check", 1, true)]
    [InlineData(OperationPhase.Running, "web@2", "active", "fails its check", 0, false)]
    [InlineData(OperationPhase.Running, "web@2", "active", null, 1, false)]
    [InlineData(OperationPhase.Running, "web@2", "failed", null, 1, false)]
    [InlineData(OperationPhase.Running, "web@1", "active", "fails its check", 1, false)]
    [InlineData(OperationPhase.Restoring, "web@2", "active", "fails its check", 1, false)]
    public void A_scale_is_refused_only_if_it_would_hide_a_bad_release(
        OperationPhase phase, string tested, string active, string? trouble, int count, bool isRefused)
    {
        _fleet.Add("web@1", Text("web"), on: "m1");
        _fleet.Set(_fleet.Publish(_fleet.Add("web@2", Text("web"), on: "m2"), active, "any") with { Trouble = trouble });
        _fleet.AddDeployment(phase, DeployStep.Replacing(_fleet[tested], _fleet[tested].Unit.Hash));

        Assert.Equal(isRefused, OperationStages.Plan(_scale with { Count = count }, _fleet.State).Refusal is not null);
    }

    [Theory]
    [InlineData("web@1.service", "/bin/local")]
    [InlineData("web@.service", "/bin/web")]
    public void Only_the_local_file_of_an_instance_goes_before_the_stored_template(string file, string program)
    {
        string hash = _fleet.Submit("other", Text("local")).Unit.Hash;

        var change = Assert.IsType<OperationAction.ChangeUnits>(Next(Plan(_scale with { Files = [new(file, Hash: hash)] })));

        Assert.Matches(program, change.Created["web@1.service"].Text);
    }

    [Fact]
    public void A_new_instance_gets_the_current_value_of_its_secret()
    {
        _fleet.SetSecret("pw-1", "k-7");
        _fleet.Submit("web@", Text("web", "Credential=pw-%i"));

        Assert.Matches("pw-1:k-7", Assert.IsType<OperationAction.ChangeUnits>(Next(Plan(_scale))).Created["web@1.service"].Text);
    }

    [Fact]
    public void A_scale_fails_if_a_watched_instance_is_stopped()
    {
        var web = _fleet.Add("web@1", Text("web"), on: "m1");
        var watching = Advance(Plan(_scale with { Wait = TimeSpan.FromSeconds(7) }));
        Assert.Equal(TimeSpan.FromSeconds(7), Assert.IsType<OperationAction.Advance>(Next(watching)).MustHoldFor);

        _fleet.Stop(web);

        AssertWaits(watching, ReasonCode.Conflict, seconds: 0);
    }

    [Theory]
    [InlineData("state:web-5", "web@5.service")]
    [InlineData("state:web", "web@1.service")]
    public void An_instance_that_is_not_sticky_returns_only_if_its_data_has_its_number(string data, string created)
    {
        var use = new DataUse("m1", "web@5.service", DataStanding.Current, DataRole.NonOwner, _fleet.Now);
        _fleet.RecordUse(data, use);

        Assert.Equal(created, Plan(_scale).Pending[0].Unit);
    }

    [Fact]
    public void A_scale_does_not_wait_for_an_instance_that_needs_a_stopped_unit()
    {
        _fleet.Stop(_fleet.Run("db", Text("db")));
        var web = _fleet.Run("web@1", Text("web", settings: "[Unit]\nRequires=db.service\n"));
        _fleet.Set(_fleet.Publish(web, "inactive", "dead") with { TroubleCode = TroubleCode.WaitsForStart });

        Assert.Empty(Advance(Plan(_scale)).Pending);
    }

    private void Keep(Operation operation) =>
        _fleet.Registry = _fleet.Registry with { Operations = _fleet.Registry.Operations.Add(operation.Id, operation) };

    private Operation Plan(OperationRequest request) =>
        Advance(new("1", request, OperationPhase.Running, [], [], _fleet.Now)) with { Revision = 1 };

    private OperationAction Next(Operation operation) => OperationStages.Next(operation, _fleet.Registry, _fleet.State);

    private Operation Advance(Operation operation) => Assert.IsType<OperationAction.Advance>(Next(operation)).Next;

    private void AssertWaits(Operation operation, string code, int seconds)
    {
        var wait = Assert.IsType<OperationAction.Wait>(Next(operation));
        Assert.Equal(code, wait.Reason.Code);
        Assert.Equal(TimeSpan.FromSeconds(seconds), wait.Timeout);
    }
}
