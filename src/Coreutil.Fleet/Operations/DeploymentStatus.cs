using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Operations;

/// <summary>Shows a deployment as an <see cref="OperationStatus"/>. It needs only what every release reports.</summary>
public static class DeploymentStatus
{
    public const string Prefix = "deploy-";

    public static string IdOf(int number) => $"{Prefix}{number}";

    public static OperationStatus Of(Deployment deployment, string? waiting)
    {
        var (number, plan, progress) = deployment;
        var finished = plan.Steps.Take(progress.Checked).Select(StepOf);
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

    public static OperationStep StepOf(DeployStep step)
    {
        string action = step.From is null ? StepAction.Create : StepAction.Replace;
        return new(action, [step.Unit], step.Machine) { Note = step.Target == TargetState.Loaded ? "only loaded, so not tested" : null };
    }
}
