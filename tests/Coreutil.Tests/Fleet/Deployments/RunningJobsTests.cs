using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Deployments;

// docs/reference/operations.md: an operation waits for work that ends by itself, and for nothing else.
public sealed class RunningJobsTests
{
    private const string Timer = "[Timer]\nOnCalendar=daily\n";

    private readonly SketchedCluster _cluster = new();

    [Theory]
    [InlineData("", "active", "running", true)]
    [InlineData("", "activating", "start-pre", true)]
    [InlineData("", "activating", "auto-restart", false)]
    [InlineData("", "active", "exited", false)]
    [InlineData("Restart=on-failure", "active", "running", true)]
    [InlineData("Restart=always", "active", "running", false)]
    [InlineData("Restart=on-success", "active", "running", false)]
    [InlineData("[X-Fleet]\nCheck=http://:80/", "active", "running", false)]
    public void The_process_of_a_timer_is_awaited_unless_it_is_a_daemon(string settings, string active, string sub, bool isAwaited)
    {
        _cluster.Run("work.timer", Timer);
        _cluster.Publish(_cluster.Add("work", Text("v", settings: settings), on: "m1", TargetState.Loaded), active, sub);

        Assert.Equal(isAwaited, IsAwaited());
    }

    [Theory]
    [InlineData("work.socket", "[Socket]\nListenStream=80\n")]
    [InlineData("other.timer", Timer)]
    public void A_service_without_its_own_timer_is_not_awaited(string trigger, string text)
    {
        var deployed = _cluster.Run(trigger, text);
        _cluster.AddDeployment(OperationPhase.Running, DeployStep.Replacing(deployed, deployed.Unit.Hash));
        _cluster.Add("work", Text("v"), on: "m1", TargetState.Loaded);

        Assert.False(IsAwaited());
    }

    [Theory]
    [InlineData("", RunResult.Running, true)]
    [InlineData("", RunResult.Succeeded, false)]
    [InlineData("Unit=other.service", RunResult.Running, false)]
    public void A_launched_service_is_awaited_only_during_a_firing(string line, RunResult result, bool isAwaited)
    {
        _cluster.Set(_cluster.Run("work.timer", Timer + line) with { Runs = new(new UnitRun("m1", default, result)) });
        _cluster.Run("work", Text("v"));

        Assert.Equal(isAwaited, IsAwaited());
    }

    [Fact]
    public void A_job_is_awaited_from_its_claim_on()
    {
        var job = _cluster.Run("work", Text("v", "Once=true")) with { Runs = new(new UnitRun("m1", default, RunResult.Running)) };
        _cluster.Publish(_cluster.Set(job), "inactive", "dead");

        Assert.True(IsAwaited());
    }

    private bool IsAwaited() => RunningJobs.IsRunning(_cluster.State, _cluster["work"], machineId: null);
}
