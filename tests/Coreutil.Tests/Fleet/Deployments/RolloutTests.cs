using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Deployments;

// docs/reference/operations.md: the next step of a deployment, after users or failures have changed the cluster.
public sealed class RolloutTests
{
    private readonly SketchedCluster _cluster = new();

    [Fact]
    public void A_pruned_unit_that_was_changed_meanwhile_stays_and_is_reported()
    {
        var web = _cluster.Run("web", Text("changed"));
        var (number, plan, progress) = _cluster.AddDeployment(OperationPhase.Running);
        plan = plan with { Removals = [new(web.Name, "planned", CanReturn: true)] };

        var end = Assert.IsType<RolloutAction.Advance>(Next(new(number, plan, progress with { IsCommitted = true })));

        end.Progress.Error!.Text.Says("web.service was changed meanwhile");
    }

    [Fact]
    public void A_deployment_that_an_older_engine_has_ended_without_its_removals_is_no_success()
    {
        var done = _cluster.AddDeployment(OperationPhase.Done);
        done = done with { Plan = done.Plan with { Removals = [new("web.service", "old", CanReturn: true)] } };

        DeploymentStatus.Of(done, waiting: null, _cluster.Registry.Jobs).Reason!.Text.Says("web.service is not removed");
    }

    [Fact]
    public void A_unit_without_a_step_that_has_got_another_file_is_reported()
    {
        var web = _cluster.Run("web", Text("changed"));
        var plan = _cluster.AddDeployment(OperationPhase.Running).Plan with { Files = new() { [web.Name] = "planned" } };

        Assert.Equal(web.Name, DeployResult.FindMissed(plan, _cluster.State)?.Unit);
    }

    [Fact]
    public void An_instance_with_its_own_secret_has_the_file_of_its_template()
    {
        var template = _cluster.Submit("web@", Text("v", "Credential=pw-%i"));
        _cluster.Run("web@1", Text("v", "Credential=pw-%i\nCredentialVersion=pw-1:k-1"));
        var plan = _cluster.AddDeployment(OperationPhase.Running).Plan with { Files = new() { [template.Name] = template.Unit.Hash } };

        Assert.Null(DeployResult.FindMissed(plan, _cluster.State));
    }

    [Theory]
    [InlineData("web@1", false)]
    [InlineData("other", true)]
    public void An_unchanged_instance_without_a_place_is_excused_while_its_service_runs(string running, bool isMissed)
    {
        _cluster.Run(running, Text("v"));
        var homeless = _cluster.Set(Unit("web@2", Text("v", "MachineID=m9")));

        Assert.Equal(isMissed, DeployResult.FindDown([homeless.Name], _cluster.State) is not null);
    }

    [Fact]
    public void An_unchanged_unit_whose_peer_a_user_has_unloaded_is_excused()
    {
        _cluster.Submit("db", Text("db"));
        var follower = _cluster.Set(Unit("side", Text("v", "MachineOf=db.service")));

        Assert.Null(DeployResult.FindDown([follower.Name], _cluster.State));
    }

    [Fact]
    public void The_failure_of_an_unchanged_unit_is_not_final_while_it_restarts_or_moves()
    {
        var web = _cluster.Run("web", Text("v"));
        _cluster.Fail(web);
        var restart = new Restart("1", web.Name, "m1", StopLimits.Default, RestartStage.Stopping, [web.Name], Healthy: []);

        Assert.True(IsFinal(_cluster.State));
        Assert.False(IsFinal(_cluster.State with { Restarts = [restart] }));
        Assert.False(IsFinal(_cluster.State with { Move = new([web.Name], Healthy: [], "m1", "m2", IsDrain: true) }));

        bool IsFinal(ClusterState state) => DeployResult.FindDown([web.Name], state)!.IsFinal;
    }

    [Theory]
    [InlineData(RunResult.Succeeded, false)]
    [InlineData(RunResult.Running, true)]
    public void A_job_may_be_stopped_once_it_has_succeeded(RunResult result, bool isConflict)
    {
        var job = _cluster.Run("migrate", Text("v", "Once=true"));
        _cluster.Stop(job with { Runs = new(new UnitRun("m1", default, result), job.Application.OnceHash) });
        var deployment = _cluster.AddDeployment(OperationPhase.Running, StepTo(job));

        Assert.Equal(isConflict, new StepHealth(deployment, _cluster.State).FindConflict(deployment.Batch) is not null);
    }

    [Fact]
    public void A_follower_that_was_destroyed_need_not_recover()
    {
        var step = StepTo(_cluster.Run("web", Text("v"))) with { Healthy = ["web.service", "gone.service"] };

        var next = Assert.IsType<RolloutAction.Advance>(Next(_cluster.AddDeployment(OperationPhase.Running, step)));

        Assert.Equal((OperationPhase.Running, 1), (next.Progress.Phase, next.Progress.Checked));
    }

    [Theory]
    [InlineData(false, true)]
    [InlineData(true, false)]
    public void A_step_does_not_launch_a_unit_that_a_user_has_stopped_since_the_plan(bool isStopped, bool isLaunched)
    {
        var web = _cluster.Run("web", Text("v"));
        _cluster.Set(web with { TargetState = TargetState.Loaded, StopId = isStopped ? "stop" : null });
        var step = StepTo(web) with { FromTarget = TargetState.Loaded };

        Assert.Equal(isLaunched, Next(_cluster.AddDeployment(OperationPhase.Running, step)) is RolloutAction.Change);
    }

    [Fact]
    public void A_restore_destroys_a_new_command_that_no_machine_has_loaded()
    {
        var command = _cluster.Set(Unit("migrate", Text("v", settings: "Type=oneshot\n")));

        var next = Next(_cluster.AddDeployment(OperationPhase.Restoring, StepTo(command) with { From = null }));

        Assert.Null(Assert.Single(Assert.IsType<RolloutAction.Change>(next).Units).Next);
    }

    [Fact]
    public void A_rename_fails_if_the_old_unit_has_moved_with_its_data()
    {
        var old = _cluster.Run("db", Text("db", "Sticky=true"), on: "m2");
        var step = StepTo(old) with { Unit = "pg.service", From = null, Renames = new(old.Name, TargetState.Launched, "m1") };

        var next = Assert.IsType<RolloutAction.Advance>(Next(_cluster.AddDeployment(OperationPhase.Running, step)));

        next.Progress.Failure!.Says("db.service has moved");
    }

    [Theory]
    [InlineData("db.service", TargetState.Inactive)]
    [InlineData("destroyed.service", TargetState.Launched)]
    public void The_restore_of_a_rename_loads_no_unit_that_was_unloaded_or_is_destroyed(string old, TargetState target)
    {
        _cluster.Submit("db", Text("db", "Sticky=true"));
        var step = StepTo(Unit("pg", Text("db"))) with { From = null, Renames = new(old, target) };

        Assert.Null(new Handover(_cluster.AddDeployment(OperationPhase.Restoring, step), _cluster.State).AfterChanges());
    }

    [Fact]
    public void The_probe_of_a_repository_goes_to_another_machine_only_when_the_first_is_lost()
    {
        var next = _cluster.Run("db", Text("db", "Backup=vault", "StateDirectory=db\n"));
        var old = _cluster.Run("db", Text("db", "Sticky=true", "StateDirectory=db\n"));
        var deployment = _cluster.AddDeployment(OperationPhase.Running, DeployStep.Replacing(old, next.Unit.Hash));
        _cluster.Registry = _cluster.Registry with { Preparations = [Probe() with { Machine = "m2" }] };
        Assert.Equal("m2", Probe().Machine);

        _cluster.Lose("m2");

        Assert.Equal("m1", Probe().Machine);

        Preparation Probe() => new StepPreparations(deployment, _cluster.State).Of(deployment.Batch).Single(one => one.Task is not null);
    }

    [Theory]
    [InlineData("pw", false)]
    [InlineData("other", true)]
    public void An_old_secret_is_excused_only_by_a_deployment_of_that_secret(string changing, bool isStale)
    {
        _cluster.SetSecret("pw", "k-2");
        var web = _cluster.Run("web", Text("v", "Credential=pw\nCredentialVersion=pw:k-1"));
        var deployment = _cluster.AddDeployment(OperationPhase.Running);
        _cluster.Set(deployment with { Plan = deployment.Plan with { Secret = new(new(changing, "k-1"), new(changing, "k-2")) } });

        Assert.Equal(isStale, StaleSecrets.Of(web, _cluster.Registry).Any());
    }

    [Fact]
    public void Nobody_is_told_to_give_the_current_secret_to_a_stand_in()
    {
        _cluster.SetSecret("pw", "k-2");
        var web = _cluster.Run("web", Text("v", "Surge=true\nCredential=pw\nCredentialVersion=pw:k-1"));

        Assert.Equal(["pw"], StaleSecrets.Of(web, _cluster.Registry));
        Assert.Empty(StaleSecrets.Of(StandIn.Of(web, deployment: 1), _cluster.Registry));
    }

    [Fact]
    public void A_stand_in_stays_only_until_its_own_unit_is_restored()
    {
        var one = _cluster.Run("one", Text("v", "Surge=true"));
        var two = _cluster.Run("two", Text("v", "Surge=true"));
        _cluster.Set(StandIn.Of(one, deployment: 1));
        var ofTwo = _cluster.Set(StandIn.Of(two, deployment: 1));
        var restore = _cluster.AddDeployment(OperationPhase.Restoring);
        var surge = new Surge(restore with { Plan = restore.Plan with { StandIns = [one.Name, two.Name] } }, _cluster.State);

        Assert.Equal(new RolloutAction.ChangeExtra(ofTwo.Name, ofTwo.Version, Next: null), surge.RemoveRestored(applied: [StepTo(one)]));
    }

    [Theory]
    [InlineData(OperationPhase.Running, true)]
    [InlineData(OperationPhase.Restoring, false)]
    public void Only_a_restore_takes_a_global_unit_off_a_machine_that_is_too_old(OperationPhase phase, bool isLoss)
    {
        _cluster.ChangeMachines("m3", machine => machine with { IsNative = false });
        _cluster.Set(Unit("g", Text("v", "Global=true")));
        var next = Unit("g", Text("v", "Global=true\nPort=auto"));
        _cluster.AddDeployment(phase, StepTo(next));

        Assert.Equal(isLoss, new StepForecast(_cluster.State).Apply(StepTo(next), next).Loss is not null);
    }

    [Theory]
    [InlineData("gone.service", null, "gone.service")]
    [InlineData("gone.service", 1, null)]
    [InlineData("web@.service", null, "web@1.service")]
    [InlineData("web@.service", 1, null)]
    public void Only_a_rollback_may_miss_a_destroyed_unit_or_an_instance_with_its_own_file(string file, int? undoes, string? missed)
    {
        string hash = _cluster.Submit("web@", Text("v")).Unit.Hash;
        _cluster.Run("web@1", Text("own"));
        var plan = _cluster.AddDeployment(OperationPhase.Running).Plan with { Undoes = undoes, Files = new() { [file] = hash } };

        Assert.Equal(missed, DeployResult.FindMissed(plan, _cluster.State)?.Unit);
    }

    [Fact]
    public void Only_the_launched_services_of_the_files_must_be_up_without_a_step()
    {
        _cluster.Submit("web@", Text("v"));
        _cluster.Run("job", Text("v", "Once=true"));
        _cluster.Run("tick", Text("v"));
        var files = _cluster.Registry.Jobs.ToDictionary(job => job.Key, job => job.Value.Unit.Hash);
        _cluster.Run("tick.timer", "[Timer]\nOnCalendar=daily\n");
        _cluster.Run("web@1", Text("v"));
        _cluster.Stop(_cluster.Run("web@2", Text("v")));
        var plan = _cluster.AddDeployment(OperationPhase.Running).Plan with { Files = files };

        Assert.Equal(["web@1.service"], DeployResult.UnchangedOf(plan, _cluster.State));
    }

    [Fact]
    public void A_failed_unit_is_reported_before_one_that_still_starts()
    {
        _cluster.Publish(_cluster.Run("a", Text("v")), "activating", "start");
        _cluster.Fail(_cluster.Run("b", Text("v")));

        Assert.Equal("b.service", DeployResult.FindDown(["a.service", "b.service"], _cluster.State)?.Reason.Unit);
    }

    [Theory]
    [InlineData("m1", true)]
    [InlineData("lost", false)]
    public void A_prune_waits_for_a_stop_only_on_a_machine_that_answers(string machineId, bool waits)
    {
        _cluster.Publish(Unit("web", Text("v")), "deactivating", "stop", machineId);
        var prune = _cluster.AddDeployment(OperationPhase.Running);
        prune = prune with { Plan = prune.Plan with { Removals = [new("web.service", "old", CanReturn: true)] } };

        Assert.Equal(waits, Removals.Next(prune, _cluster.State) is RolloutAction.Wait);
    }

    [Theory]
    [InlineData(OperationPhase.Running, "db", "m1", "db.service is still stopping")]
    [InlineData(OperationPhase.Restoring, "pg", "m1", "pg.service is still stopping")]
    [InlineData(OperationPhase.Running, "other", "lost", "does not answer")]
    [InlineData(OperationPhase.Restoring, "other", "lost", "does not answer")]
    public void A_rename_waits_while_the_other_writer_may_run(OperationPhase phase, string stopping, string home, string reason)
    {
        var old = _cluster.Submit("db", Text("db", "Sticky=true"));
        _cluster.Publish(Unit(stopping, Text("db")), "deactivating", "stop", on: "m1");
        var step = StepTo(old) with { Unit = "pg.service", From = null, Renames = new(old.Name, TargetState.Launched, home) };

        Assert.IsType<RolloutAction.Wait>(Next(_cluster.AddDeployment(phase, step))).Reason.Text.Says(reason);
    }

    [Fact]
    public void A_rename_waits_for_an_old_unit_that_has_a_machine_but_no_state()
    {
        var old = _cluster.Set(_cluster.Submit("db", Text("db", "Sticky=true")) with { TargetMachine = "m1" });
        var step = StepTo(old) with { Unit = "pg.service", From = null, Renames = new(old.Name, TargetState.Launched, "m1") };

        Assert.IsType<RolloutAction.Wait>(Next(_cluster.AddDeployment(OperationPhase.Running, step)));
    }

    [Theory]
    [InlineData("", "", true, true)]
    [InlineData("", "", false, false)]
    [InlineData("HealthCmd=true", "", true, false)]
    [InlineData("", "Check=http://:80/", true, false)]
    [InlineData("", "Once=true", true, false)]
    public void Only_a_database_that_has_just_started_unchecked_excuses_a_restart(string lines, string demands, bool isNew, bool excuses)
    {
        var db = _cluster.Run("db", Container(lines, demands));
        _cluster.Run("cache", Text("v"));
        var web = _cluster.Run("web", Text("v", settings: "[Unit]\nAfter=db.service cache.service\n"));
        _cluster.Publish(web, "activating", "auto-restart");
        var deployment = _cluster.AddDeployment(OperationPhase.Running, StepTo(web), StepTo(db));
        deployment = deployment with { Progress = deployment.Progress with { Applied = isNew ? 2 : 1 } };

        Assert.Equal(excuses, new EarlyRestarts(deployment, _cluster.State).AreAllowed(web, "m1", isNew: false));
    }

    [Theory]
    [InlineData(OperationPhase.Running, "Backup=other", true)]
    [InlineData(OperationPhase.Running, "Backup=vault", false)]
    [InlineData(OperationPhase.Restoring, "Backup=other", false)]
    public void Only_a_release_with_a_new_repository_waits_for_its_store(OperationPhase phase, string before, bool isProbed)
    {
        string wanted = _cluster.Run("db", Text("v2", "Backup=vault", "StateDirectory=db\n")).Unit.Hash;
        var present = _cluster.Run("db", Text("v1", before, "StateDirectory=db\n"));
        var step = phase == OperationPhase.Running ? DeployStep.Replacing(present, wanted) : StepTo(present) with { From = wanted };

        var preparations = new StepPreparations(_cluster.AddDeployment(phase, step), _cluster.State).Of([step]);

        Assert.Equal(isProbed, preparations.Any(one => one.Task is not null));
    }

    [Theory]
    [InlineData("active", true)]
    [InlineData("failed", false)]
    public void A_restore_waits_for_the_old_download_only_while_the_unit_serves(string active, bool waits)
    {
        var old = _cluster.Run("web", Text("v1", Download));
        var web = _cluster.Run("web", Text("v2"));
        _cluster.Publish(web, active, "any");
        var restore = _cluster.AddDeployment(OperationPhase.Restoring, DeployStep.Replacing(old, web.Unit.Hash));

        Assert.Equal(waits, new StepPreparations(restore, _cluster.State).Of(restore.Batch).Length > 0);
    }

    [Theory]
    [InlineData("m1", true)]
    [InlineData("m2", false)]
    [InlineData("lost", false)]
    public void Only_a_machine_that_can_answer_is_asked_to_prepare(string machineId, bool isAsked)
    {
        _cluster.ChangeMachines("m2", machine => machine with { IsNative = false });

        Assert.Equal(isAsked, PreparationRule.Of(Unit("web", Text("v", Download)), machineId, _cluster.State, "deploy", "1") is not null);
    }

    private static DeployStep StepTo(Job job) => new(job.Name, job.Unit.Hash, Healthy: [], TargetState.Launched, job.RunsOnce, From: "old");

    private RolloutAction Next(Deployment deployment) => new Rollout(deployment, _cluster.State).Next();
}
