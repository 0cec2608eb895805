using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Deployments;

// docs/reference/operations.md: what the published state of a unit means for an operation.
public sealed class ReadinessTests
{
    private const string Daily = "[Timer]\nOnCalendar=daily\n";

    private readonly SketchedCluster _cluster = new();

    [Theory]
    [InlineData("10s", 15)]
    [InlineData("1h", 35)]
    public void A_rare_check_extends_the_observation_by_at_most_half_the_timeout(string interval, int seconds)
    {
        var web = Unit("web", Text("v", $"Check=http://:80/\nCheckIntervalSec={interval}"));

        Assert.Equal(TimeSpan.FromSeconds(seconds), Readiness.Observation([web], TimeSpan.FromSeconds(5), TimeSpan.FromMinutes(1)));
    }

    [Theory]
    [InlineData(WithdrawalReason.Busy, true, true)]
    [InlineData(WithdrawalReason.Busy, false, false)]
    [InlineData(WithdrawalReason.Frozen, true, false)]
    public void A_busy_instance_is_healthy_if_its_late_answers_pass(WithdrawalReason reason, bool passesLate, bool isHealthy)
    {
        var web = _cluster.Run("web", Text("v"));
        var withdrawal = new Withdrawal("m1:80", reason, TimeSpan.Zero) { PassesLate = passesLate };
        _cluster.Set(_cluster.Publish(web, "active", "running") with { Trouble = "is slow", Withdrawal = withdrawal });

        Assert.Equal(isHealthy, Readiness.IsHealthy(_cluster.State, web));
    }

    [Theory]
    [InlineData(false, "inactive", true, null)]
    [InlineData(false, "failed", false, "failed")]
    [InlineData(true, "inactive", false, null)]
    [InlineData(true, "failed", false, null)]
    public void Only_fleet_1_0_is_believed_without_the_result_of_a_start(bool isNative, string state, bool isDone, string? failure)
    {
        _cluster.ChangeMachines("m1", machine => machine with { IsNative = isNative });
        var command = _cluster.Run("migrate", Text("v", settings: "Type=oneshot\n"));
        _cluster.Publish(command, state, "dead");

        Assert.Equal(isDone, Readiness.IsHealthy(_cluster.State, command));
        Assert.Equal(failure, Readiness.FindFailure(_cluster.State, command, "m1"));
    }

    [Theory]
    [InlineData(0, true)]
    [InlineData(1, false)]
    public void A_restart_that_is_only_scheduled_counts_already(int allowed, bool hasFailed)
    {
        var web = _cluster.Run("web", Text("v"));
        _cluster.Publish(web, "activating", "auto-restart");

        Assert.Equal(hasFailed, StartFailures.Find(_cluster.State, web, "m1", allowed) is not null);
    }

    [Theory]
    [InlineData("x.timer", "", true)]
    [InlineData("x.timer", "Restart=always\n", false)]
    [InlineData("x.timer", "[X-Fleet]\nPort=auto\n", false)]
    [InlineData("x.timer", "[X-Fleet]\nAnnounce=/x\n", false)]
    [InlineData("x.socket", "", false)]
    public void A_stop_waits_for_the_service_of_a_timer_unless_that_never_ends(string trigger, string settings, bool isBusy)
    {
        _cluster.Run(trigger, "[Unit]\nDescription=trigger\n");
        _cluster.Set(_cluster.Run("x", Text("v", settings: settings)) with { TargetState = TargetState.Loaded });

        Assert.Equal(isBusy, RunningJobs.WhyBusy(_cluster.State, new("x.service")) is not null);
    }

    [Theory]
    [InlineData(RunResult.Running, true)]
    [InlineData(RunResult.Succeeded, false)]
    public void A_launched_service_is_awaited_during_a_firing_except_by_its_own_restart(RunResult firing, bool isBusy)
    {
        _cluster.Set(_cluster.Run("x.timer", Daily) with { Runs = new(new UnitRun("m1", default, firing)) });
        var service = _cluster.Run("x", Text("v"));

        Assert.Equal(isBusy, RunningJobs.WhyBusy(_cluster.State, new(service.Name)) is not null);
        Assert.Null(RestartStages.WhyNot(service, "m1", _cluster.State, new(_cluster.State), maxUnavailable: 1));
    }

    [Fact]
    public void A_restore_waits_for_the_last_firing_of_a_timer_that_it_has_destroyed()
    {
        _cluster.Set(_cluster.Run("x", Text("v")) with { TargetState = TargetState.Loaded });
        _cluster.AddDeployment(OperationPhase.Restoring, new DeployStep("x.timer", "new", [], TargetState.Launched, RunsOnce: false));

        Assert.NotNull(RunningJobs.WhyBusy(_cluster.State, new("x.service")));
    }

    [Theory]
    [InlineData(RestartStage.Stopping, "active", RestartStage.Halted)]
    [InlineData(RestartStage.Stopping, "deactivating", RestartStage.Stopping)]
    [InlineData(RestartStage.Starting, "active", RestartStage.Starting)]
    public void The_timeout_halts_a_restart_only_if_the_unit_is_not_on_its_way(RestartStage stage, string state, RestartStage next)
    {
        var web = _cluster.Run("web", Text("v"));
        _cluster.Publish(web, state, "any");
        var restart = new Restart("1", web.Name, "m1", StopLimits.Default, stage, [web.Name], [web.Name]);

        Assert.Equal(next, RestartStages.Next(restart, _cluster.State, new(StopLimits.Default.Timeout, Healthy: TimeSpan.Zero)).Stage);
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("Once=true", false)]
    public void A_new_unit_may_restart_while_it_waits_for_a_service_but_not_for_a_job(string needed, bool isAllowed)
    {
        _cluster.Run("db", Text("db", needed));
        var web = _cluster.Run("web", Text("v", "MachineOf=db.service"));
        _cluster.Publish(web, "activating", "auto-restart");

        var restarts = new EarlyRestarts(_cluster.AddDeployment(OperationPhase.Running), _cluster.State);

        Assert.Equal(isAllowed, restarts.AreAllowed(web, "m1", isNew: true));
    }
}
