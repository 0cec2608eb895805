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
    public async Task An_old_file_does_not_return_beside_a_peer_that_is_unloaded()
    {
        _cluster.Submit("peer", Text("p"));
        _cluster.AddDeployment(OperationPhase.Done);

        var rollback = DryRun(("web", Text("v1", "MachineOf=peer.service"))) with { Undoes = 1 };

        (await _cluster.RefusalOfAsync(rollback)).Says("first run 'fleetctl load peer.service'");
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

    [Theory]
    [InlineData(null, "not in the application a")]
    [InlineData("b", "the application")]
    public async Task A_rollback_removes_no_unit_that_has_left_its_application(string? owner, string reason)
    {
        var done = _cluster.AddDeployment(OperationPhase.Done);
        _cluster.Set(done with { Plan = done.Plan with { App = "a" } });
        var web = _cluster.Run("a-web", Text("v"), app: owner);

        (await _cluster.RefusalOfAsync(DryRun() with { Undoes = 1, App = "a", Remove = [web.Name] })).Says(reason);
    }

    [Fact]
    public async Task On_a_single_machine_a_job_returns_without_a_tie()
    {
        _cluster.Lose("m2");
        _cluster.Lose("m3");
        PruneJob(place: "", RunResult.Succeeded);

        Assert.True((await _cluster.PlanAsync(DryRun(_oldWeb) with { Undoes = 1 })).Creates("job.service"));
    }

    [Theory]
    [InlineData("[Unit]\nRequires", true)]
    [InlineData("[Unit]\nRequisite", true)]
    [InlineData("[Unit]\nBindsTo", true)]
    [InlineData("[X-Fleet]\nMachineOf", true)]
    [InlineData("[Unit]\nPartOf", false)]
    public async Task A_needed_unit_returns_with_its_own_needs(string setting, bool returns)
    {
        Job[] pruned = [_cluster.Submit("db", Text("db", "MachineOf=disk.service")), _cluster.Submit("disk", Text("disk"))];
        Array.ForEach(pruned, job => _cluster.Destroy(job.Name));
        var done = _cluster.AddDeployment(OperationPhase.Done);
        DeployRemoval[] removals = [.. pruned.Select(job => new DeployRemoval(job.Name, job.Unit.Hash, CanReturn: true))];
        _cluster.Set(done with { Plan = done.Plan with { Removals = removals } });

        var plan = await _cluster.PlanAsync(DryRun(("web", Text("v", settings: $"{setting}=db.service\n"))) with { Undoes = 1 });

        Assert.All(pruned, job => Assert.Equal(returns, plan.Creates(job.Name)));
    }

    [Fact]
    public async Task An_old_file_may_need_a_unit_of_the_hosts()
    {
        _cluster.AddDeployment(OperationPhase.Done);

        Assert.Single((await _cluster.PlanAsync(DryRun(_oldWeb) with { Undoes = 1 })).Steps);
    }

    [Fact]
    public async Task A_failed_job_returns_only_loaded()
    {
        PruneJob(place: "", RunResult.Failed);

        var plan = await _cluster.PlanAsync(DryRun(("job", Text("j", "Once=true"))) with { Undoes = 1 });

        Assert.Equal(TargetState.Loaded, Assert.Single(plan.Steps).Target);
    }

    [Theory]
    [InlineData(null, true)]
    [InlineData(1, false)]
    public async Task A_service_that_has_returned_without_its_timer_is_launched_only_by_a_deployment(int? undoes, bool isLaunched)
    {
        var purge = _cluster.Set(_cluster.Run("a-purge", Text("v1"), app: "a") with { TargetState = TargetState.Loaded });
        var rollback = _cluster.AddDeployment(OperationPhase.Done, DeployStep.Replacing(purge, purge.Unit.Hash) with { From = null });
        _cluster.Set(rollback with { Plan = rollback.Plan with { App = "a", Undoes = 0 } });

        var plan = await _cluster.PlanAsync(DryRun(("a-purge", Text("v2"))) with { App = "a", Undoes = undoes });

        Assert.Equal(isLaunched, Assert.Single(plan.Steps).Target == TargetState.Launched);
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
