using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Deployments;

// docs/reference/operations.md: what a failed deployment leaves to the next one.
public sealed class LeftoversTests
{
    private readonly SketchedCluster _cluster = new();

    [Theory]
    [InlineData("MachineOf=disk.service", "m1", 2)]
    [InlineData("[Unit]\nRequires=disk.service docker.service", "m1", 2)]
    [InlineData("[Unit]\nAfter=disk.service", "m1", 1)]
    [InlineData("MachineOf=disk.service", null, 0)]
    public void A_new_sticky_unit_with_a_machine_stays_with_its_needs(string lines, string? machineId, int kept)
    {
        var plan = FailCreation(_cluster.Add("db", Text("db", $"Sticky=true\n{lines}"), machineId), _cluster.Run("disk", Text("v")));

        Assert.Equal(kept, Leftovers.FindKept(plan, _cluster.Registry.Jobs).Count);
    }

    [Theory]
    [InlineData(RunResult.Failed, true)]
    [InlineData(RunResult.Unknown, true)]
    [InlineData(RunResult.Succeeded, false)]
    public void Only_a_job_that_must_run_again_keeps_its_needs(RunResult result, bool isKept)
    {
        var job = _cluster.Run("job", Text("j", "Once=true\nConnect=db:5432"));
        _cluster.Set(job with { Runs = new(new UnitRun("m1", default, result)) });
        var plan = FailCreation(_cluster.Run("db@1", Text("db", "Port=auto")), _cluster.Run("web", Text("v")), job);

        Assert.Equal(isKept ? "db@1.service" : null, Leftovers.FindKept(plan, _cluster.Registry.Jobs).SingleOrDefault());
    }

    [Theory]
    [InlineData(OperationPhase.Done, false)]
    [InlineData(OperationPhase.Restored, true)]
    [InlineData(OperationPhase.Halted, true)]
    public void Only_a_success_proves_a_kept_unit(OperationPhase second, bool isUnproven)
    {
        var db = _cluster.Run("db", Text("db", "Sticky=true"));
        FailCreation(db);

        _cluster.AddDeployment(second, DeployStep.Replacing(db, "next"));

        Assert.Equal(isUnproven, Leftovers.FindUnproven(_cluster.Registry).Contains(db.Name));
    }

    [Theory]
    [InlineData("failed", StartResult.Failed, true)]
    [InlineData("activating", null, false)]
    public void The_next_attempt_interrupts_no_start_of_a_kept_unit(string active, StartResult? start, bool isRestarted)
    {
        var db = _cluster.Run("db", Text("db", "Sticky=true"));
        _cluster.Set(_cluster.Publish(db, active, "any") with { Start = start });

        var next = _cluster.AddDeployment(OperationPhase.Running, DeployStep.Replacing(db, db.Unit.Hash) with { IsCheck = true });

        Assert.Equal(isRestarted, Leftovers.FindFailed(next.Plan, _cluster.State).Any());
    }

    [Fact]
    public void A_global_command_and_a_container_that_has_finished_need_no_check()
    {
        var global = _cluster.Add("tune", Text("v", "Global=true", "Type=oneshot\n"));
        var seed = _cluster.Run("seed", Container("[Service]\nRestart=no"));
        _cluster.Set(_cluster.Publish(seed, "inactive", "dead") with { Start = StartResult.Done });

        Assert.All([global, seed], job => Assert.False(Leftovers.NeedsCheck(job, _cluster.State, isUnproven: true)));
    }

    private DeployPlan FailCreation(params Job[] jobs)
    {
        var steps = jobs.Select(job => DeployStep.Replacing(job, job.Unit.Hash) with { From = null });
        return _cluster.AddDeployment(OperationPhase.Restored, [.. steps]).Plan;
    }
}
