using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Operations;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Api;

/// <summary>Shows a deployment as an <see cref="OperationStatus"/>. It needs only what every release reports.</summary>
public static class DeploymentStatus
{
    public const string Prefix = "deploy-";

    public static string IdOf(int number) => $"{Prefix}{number}";

    /// <param name="jobs">The present units, for the notes of the steps. It may be empty.</param>
    public static OperationStatus Of(Deployment deployment, string? waiting, IReadOnlyDictionary<string, Job> jobs)
    {
        var (number, plan, progress) = deployment;
        var finished = plan.Steps.Take(progress.Checked).Select(step => StepOf(step, jobs.GetValueOrDefault(step.Unit)));
        if (progress is { IsOver: true, Failure: not null })
        {
            finished = finished.Concat(Leftovers.FindKept(plan, jobs).Order(StringComparer.Ordinal).Select(name => KeptStepOf(jobs[name])));
        }

        var reason = progress.Failure is null ? null : OperationReason.Of(progress.Code, progress.Failure);
        var status = new OperationStatus(IdOf(number), OperationKind.Deploy, progress.Phase, [.. finished], reason);
        if (progress.IsOver)
        {
            return progress.Error is { } error ? status.Halt(error) : status;
        }

        return status with
        {
            Current = deployment.Batch is [var first, ..] ? StepOf(first) : null,
            Waiting = waiting ?? "the engine observes the present batch",
        };
    }

    public static OperationStep StepOf(DeployStep step, Job? job = null)
    {
        string action = step switch
        {
            { IsCheck: true } => StepAction.Check,
            { From: null } => StepAction.Create,
            _ => StepAction.Replace,
        };
        string? note = step switch
        {
            { Target: TargetState.Loaded } => "only loaded, so not tested",
            { Target: TargetState.Inactive } when !UnitName.IsTemplate(step.Unit) => "not loaded, so not tested",
            { IsExcused: true } => "down before, so not tested",
            _ when job?.OnlyRun is { IsSkipped: true } run => $"it {run.Outcome}",
            _ => null,
        };
        return new(action, [step.Unit], step.Machine) { Note = note };
    }

    private static OperationStep KeptStepOf(Job job) => OperationStep.Skip(
        job.Name, job.Requirements.IsSticky ? "it has Sticky=true, and its data is on its machine" : "a sticky unit needs it");
}
