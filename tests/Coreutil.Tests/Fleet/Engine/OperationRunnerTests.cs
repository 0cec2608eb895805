using Coreutil.Fleet.Engine.Runners;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Microsoft.Extensions.Logging.Abstractions;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Engine;

// What the engine writes when an operation ends badly. Its picture of the registry stays the same, so it can be out of date.
public sealed class OperationRunnerTests
{
    private readonly SketchedCluster _fleet = new();
    private readonly OperationRunner _runner;

    public OperationRunnerTests() => _runner = new(_fleet.Writer, _fleet.Time, NullLogger.Instance);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private DeployProgress Progress => _fleet.Written.Deployments[1].Progress;

    [Fact]
    public async Task A_halted_deployment_leaves_the_old_values_of_its_secrets_current()
    {
        var web = _fleet.Run("web", Text("v"));
        var restore = _fleet.AddDeployment(OperationPhase.Restoring, DeployStep.Replacing(web, web.Unit.Hash) with { From = "lost" });
        await BeginAsync(restore with { Plan = restore.Plan with { Secret = Change("pw"), OtherSecrets = [Change("token")] } });

        await PassAsync();

        Assert.Equal(OperationPhase.Halted, Progress.Phase);
        Assert.Equal("k-1", (await _fleet.Store.GetAsync(_fleet.Paths.CurrentSecret("pw"), new(), Cancel)).Node.Value);
        Assert.Equal("k-1", (await _fleet.Store.GetAsync(_fleet.Paths.CurrentSecret("token"), new(), Cancel)).Node.Value);

        static SecretChange Change(string name) => new(new(name, "k-1"), new(name, "k-2"));
    }

    [Fact]
    public async Task A_unit_whose_file_cannot_be_written_is_not_launched_and_fails_the_deployment()
    {
        var next = _fleet.Submit("web", Text("daemon"));
        var old = _fleet.Add("web", Text("command"), on: "m1", TargetState.Loaded);
        await _fleet.Writer.CreateJobAsync(old.Name, Unit("web", Text("other")).Unit, TargetState.Loaded, Cancel);
        var step = DeployStep.Replacing(old, next.Unit.Hash) with { FromTarget = TargetState.Loaded, Target = TargetState.Launched };
        await BeginAsync(_fleet.AddDeployment(OperationPhase.Running, step));

        await WaitAsync(Pace.Timeout);

        Assert.Equal(TargetState.Loaded, _fleet.Written.Jobs[old.Name].TargetState);
        Assert.Equal(ReasonCode.RegistryError, Progress.Code);
    }

    [Fact]
    public async Task A_rename_fails_if_its_old_unit_cannot_be_unloaded()
    {
        var old = _fleet.Run("db", Text("db", "Sticky=true"));
        var step = new DeployStep("pg.service", old.Unit.Hash, Healthy: [], TargetState.Launched, RunsOnce: false);
        await BeginAsync(_fleet.AddDeployment(OperationPhase.Running, step with { Renames = new(old.Name, old.TargetState, "m1") }));

        await WaitAsync(Pace.Timeout);

        Assert.Equal(ReasonCode.RegistryError, Progress.Code);
    }

    [Fact]
    public async Task An_unchanged_unit_that_never_comes_up_is_an_error_without_a_restore()
    {
        var web = _fleet.Run("web", Text("v"));
        _fleet.Publish(web, "activating", "start");
        var deployment = _fleet.AddDeployment(OperationPhase.Running);
        await BeginAsync(deployment with { Plan = deployment.Plan with { Files = new() { [web.Name] = web.Unit.Hash } } });

        await WaitAsync(Pace.Timeout);

        Assert.Equal((OperationPhase.Done, web.Name), (Progress.Phase, Progress.Error?.Unit));
    }

    [Theory]
    [InlineData(1, OperationPhase.Restoring)]
    [InlineData(2, OperationPhase.Running)]
    public async Task A_timeout_begins_anew_if_the_engine_may_have_missed_events(int sight, OperationPhase phase)
    {
        var web = _fleet.Run("web", Text("v"));
        _fleet.Publish(web, "activating", "start");
        await BeginAsync(_fleet.AddDeployment(OperationPhase.Running, DeployStep.Replacing(web, web.Unit.Hash) with { From = "old" }));

        await WaitAsync(Pace.Timeout, sight);

        Assert.Equal(phase, Progress.Phase);
    }

    [Fact]
    public async Task A_restart_keeps_a_run_that_the_engine_has_not_seen()
    {
        var job = _fleet.Run("job", Text("j", "Once=true"));
        _fleet.Stop(job with { Runs = new(new UnitRun("m1", default, RunResult.Failed)) });
        await _fleet.Writer.CreateJobAsync(job.Name, job.Unit, TargetState.Loaded, Cancel);
        await _fleet.Writer.ChangeRunsAsync(job.Name, _ => new(new UnitRun("m1", _fleet.Now, RunResult.Succeeded)), Cancel);
        await BeginAsync(OperationKind.Restart, new OperationStep(StepAction.Launch, [job.Name]));

        await PassAsync();

        Assert.True(_fleet.Written.Jobs[job.Name] is { TargetState: TargetState.Launched, OnlyRun.Result: RunResult.Succeeded });
    }

    [Theory]
    [InlineData("m2", OperationPhase.Running, 1)]
    [InlineData("m1", OperationPhase.Halted, 0)]
    public async Task A_rebalance_counts_no_move_whose_unit_is_back(string machineId, OperationPhase phase, int moves)
    {
        var web = _fleet.Run("web", Text("v"), machineId);
        await BeginAsync(OperationKind.Rebalance);
        await BeginAsync(new Move([web.Name], [web.Name], "m1", "m2", IsDrain: false, HasLeft: true) { Operation = "1" });

        await WaitAsync(TimeSpan.FromSeconds(5));

        var rebalance = _fleet.Written.Operations["1"];
        Assert.Equal((phase, moves), (rebalance.Phase, rebalance.Finished.Length));
    }

    [Fact]
    public async Task A_rebalance_counts_a_move_once_and_then_ends_it()
    {
        var web = _fleet.Run("web", Text("v"), "m2");
        await BeginAsync(OperationKind.Rebalance);
        await BeginAsync(new Move([web.Name], [web.Name], "m1", "m2", IsDrain: false, HasLeft: true) { Operation = "1" });
        await WaitAsync(TimeSpan.FromSeconds(5));
        Assert.NotNull(_fleet.Written.Move);
        _fleet.Registry = _fleet.Registry with { Operations = _fleet.Written.Operations };

        await PassAsync();

        Assert.Single(_fleet.Written.Operations["1"].Finished);
        Assert.Null(_fleet.Written.Move);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task The_end_of_a_rebalance_drops_only_a_move_that_has_not_begun(bool isProposed)
    {
        var web = _fleet.Run("web", Text("v"));
        await BeginAsync(new Move([web.Name], [web.Name], "m1", "m2", IsDrain: false, IsProposed: isProposed) { Operation = "ended" });

        await PassAsync();

        Assert.Equal(isProposed, _fleet.Written.Move is null);
    }

    private async Task BeginAsync(Deployment deployment)
    {
        var begun = _fleet.Set(deployment) with { Progress = DeployProgress.Start };
        await _fleet.Writer.BeginDeploymentAsync(begun, [], Cancel);
        await _fleet.Writer.AdvanceDeploymentAsync(begun, deployment.Progress, Cancel);
    }

    private async Task BeginAsync(OperationKind kind, params OperationStep[] steps)
    {
        var operation = new Operation("1", new(kind), OperationPhase.Running, [], [.. steps], _fleet.Now, Revision: 1);
        await _fleet.Writer.BeginOperationAsync(operation, [], Cancel);
        _fleet.Registry = _fleet.Registry with { Operations = _fleet.Written.Operations };
    }

    private async Task BeginAsync(Move move)
    {
        await _fleet.Writer.ChangeMoveAsync(present: null, move, Cancel);
        _fleet.Registry = _fleet.Registry with { Move = move };
    }

    private async Task WaitAsync(TimeSpan time, int sight = 1)
    {
        await PassAsync();
        _fleet.Time.Advance(time);
        await PassAsync(sight);
    }

    private Task<ulong> PassAsync(int sight = 1) => _runner.RunAsync(_fleet.State, new(_fleet.Registry), sight, Cancel).Soon();
}
