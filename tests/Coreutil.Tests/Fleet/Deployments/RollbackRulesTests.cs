using System.Text.Json;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Deployments;

// docs/reference/operations.md, "Rollbacks": the pruned units that come back with the old files.
public sealed class RollbackRulesTests
{
    private static readonly (string, string) _oldWeb = ("web", Text("v1", "MachineID=m1", "[Unit]\nRequires=job.service\n"));

    private readonly SketchedCluster _cluster = new();

    [Fact]
    public async Task A_job_that_is_pinned_beside_the_old_unit_returns_without_a_run()
    {
        PruneJob("MachineID=m1", RunResult.Succeeded);

        var plan = await _cluster.PlanAsync(DryRun(_oldWeb) with { Undoes = 1 });

        Assert.False(plan.Steps.Single(step => step.Unit == "job.service").RunsOnce);
    }

    [Theory]
    [InlineData("MachineID=m1", RunResult.Failed)]
    [InlineData("MachineID=m2", RunResult.Succeeded)]
    [InlineData("", RunResult.Succeeded)]
    public async Task A_job_that_has_failed_or_may_get_another_machine_does_not_return(string place, RunResult result)
    {
        PruneJob(place, result);

        (await _cluster.RefusalOfAsync(DryRun(_oldWeb) with { Undoes = 1 })).Says("is gone and cannot come back");
    }

    [Fact]
    public async Task A_timer_returns_to_a_service_that_has_not_changed()
    {
        _cluster.Set(_cluster.Run("purge", Text("p")) with { TargetState = TargetState.Loaded });
        _cluster.AddDeployment(OperationPhase.Done);

        var plan = await _cluster.PlanAsync(DryRun(("purge.timer", "[Timer]\nOnCalendar=daily\n")) with { Undoes = 1 });

        Assert.Equal("purge.timer", Assert.Single(plan.Steps).Unit);
    }

    [Fact]
    public async Task An_unloaded_job_that_has_run_keeps_its_file()
    {
        var job = _cluster.Submit("job", Text("v2", "Once=true"));
        _cluster.Set(job with { Runs = RunOf(job, RunResult.Succeeded) });
        _cluster.AddDeployment(OperationPhase.Done);

        (await _cluster.RefusalOfAsync(DryRun(("job", Text("v1", "Once=true"))) with { Undoes = 1 })).Says("keeps its file");
    }

    private static RunRecord RunOf(Job job, RunResult result) => new(new UnitRun("m1", default, result), job.Application.OnceHash);

    private void PruneJob(string place, RunResult result)
    {
        var job = _cluster.Submit("job", Text("j", $"Once=true\n{place}"));
        _cluster.Registry = _cluster.Registry with { Jobs = _cluster.Registry.Jobs.Remove(job.Name) };
        var prune = _cluster.AddDeployment(OperationPhase.Done);
        _cluster.Set(prune with
        {
            Plan = prune.Plan with { Removals = [new(job.Name, job.Unit.Hash, CanReturn: false)] },
            PrunedRuns = prune.PrunedRuns.Add(job.Name, JsonSerializer.Serialize(RunOf(job, result), OperationJson.Default.RunRecord)),
        });
    }
}
