using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Requests;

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
            finished = finished.Concat(FindKeptSteps(plan, jobs));
        }

        var removed = plan.Removals.Where(removal => progress.IsCommitted && !jobs.ContainsKey(removal.Unit));
        finished = finished.Concat(removed.Select(removal => new OperationStep(StepAction.Destroy, [removal.Unit])));
        var reason = progress.Failure is null
            ? null
            : OperationReason.Of(progress.Code, progress.Failure) with { Unit = progress.Unit, Machine = progress.Machine };
        var status = new OperationStatus(IdOf(number), OperationKind.Deploy, progress.Phase, [.. finished], reason);
        if (progress.IsOver)
        {
            return (progress.Error ?? FindUnremoved(deployment)) is { } error ? status.Halt(error) : status;
        }

        return status with
        {
            Current = deployment.Batch is [var first, ..] ? StepOf(first) : null,
            Waiting = waiting ?? "the new instances must stay healthy for a while",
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
            { IsDemoting: true } => "stopped, and now only loaded",
            { FromTarget: not null } => "now launched",
            { Target: TargetState.Loaded } or { Runs: not null, RunsOnce: false } when job is { HasRun: true } =>
                "it has run, and does not run again",
            { Target: not TargetState.Launched } when job is { TargetState: TargetState.Launched, RunsOnce: false } => "started meanwhile",
            { Target: TargetState.Loaded } => "only loaded, so not tested",
            { Target: TargetState.Inactive } when !UnitName.IsTemplate(step.Unit) => "not loaded, so not tested",
            { Renames: { } old } => $"with the data of {old.Unit}",
            { IsExcused: true } => "down before, so not tested",
            _ when job?.OnlyRun is { IsSkipped: true } run => $"it {run.Outcome}",
            _ => null,
        };
        return new(action, [step.Unit], step.Machine) { Note = note };
    }

    private static OperationReason? FindUnremoved(Deployment deployment) =>
        deployment is { Progress: { Phase: OperationPhase.Done, IsCommitted: false }, Plan.Removals: [var first, ..] }
            ? new(ReasonCode.Incomplete, $"an older engine has ended it, so {first.Unit} is not removed: deploy again", first.Unit)
            : null;

    private static IEnumerable<OperationStep> FindKeptSteps(DeployPlan plan, IReadOnlyDictionary<string, Job> jobs)
    {
        var ofJobs = Leftovers.FindKeptForJobs(plan, jobs);
        foreach (string name in Leftovers.FindKept(plan, jobs).Order(StringComparer.Ordinal))
        {
            string need = ofJobs.Contains(name) ? "a failed job needs it" : "a sticky unit needs it";
            var own = jobs[name].Requirements;
            yield return OperationStep.Skip(name, own.IsSticky ? $"it has {own.StickySetting}, and its data is on its machine" : need);
        }
    }
}
