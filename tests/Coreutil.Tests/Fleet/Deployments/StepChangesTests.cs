using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Deployments;

// docs/reference/job-rules.md: a restore repeats no command.
public sealed class StepChangesTests
{
    private readonly SketchedCluster _cluster = new();

    [Theory]
    [InlineData(null, true)]
    [InlineData("Once=true", true)]
    [InlineData("", false)]
    public void A_job_that_has_not_begun_is_withdrawn_only_if_its_old_file_would_not_run_again(string? oldDemands, bool isWithdrawn)
    {
        var old = oldDemands is null ? null : _cluster.Submit("migrate", Text("v1", oldDemands, "Type=oneshot\n"));
        var job = _cluster.Add("migrate", Text("v2", "Once=true", "Type=oneshot\n"));
        var step = new DeployStep(job.Name, job.Unit.Hash, Healthy: [], TargetState.Launched, RunsOnce: true, old?.Unit.Hash);
        var changes = new StepChanges(_cluster.AddDeployment(OperationPhase.Restoring, step), _cluster.State);

        Assert.Equal(isWithdrawn, changes.FindUnbegun([step]) is not null);
    }
}
