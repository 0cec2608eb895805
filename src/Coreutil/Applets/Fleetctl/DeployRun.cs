using Coreutil.Applets.Fleetctl.Older;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Operations;
using Coreutil.Fleet.Registry;
using Coreutil.Output;

namespace Coreutil.Applets.Fleetctl;

/// <summary>Prints the plan of a deployment, and follows it to its end. deploy and rollback use it.</summary>
internal sealed class DeployRun(IOperationsApi operations, AppletContext context)
{
    /// <summary>The engine enforces the time limits. fleetctl gives up only if no engine works.</summary>
    private static readonly TimeSpan _margin = TimeSpan.FromMinutes(2);

    /// <summary>True: a deployment without steps prints nothing.</summary>
    public bool IsQuietIfIdle { get; init; }

    public static string ShortHash(string? hash) => hash is null ? "-" : hash[..Math.Min(hash.Length, 7)];

    public async Task<int> RunAsync(DeployRequest request, CancellationToken cancel)
    {
        var deployment = request.IsSurge
            ? await SurgeRun.BeginAsync(operations.DeployAsync, request, cancel)
            : await operations.DeployAsync(request, cancel);
        return await ShowAsync(deployment, request, cancel);
    }

    /// <summary>Prints the answer to a request, follows the deployment, and returns the exit code.</summary>
    public async Task<int> ShowAsync(Deployment deployment, DeployRequest request, CancellationToken cancel)
    {
        if (deployment.Plan.Steps.IsEmpty)
        {
            await CheckAsync(deployment, cancel);
            await context.Out.WriteAsync(IsQuietIfIdle ? "" : "Nothing to do: all units have these files.\n");
            return ExitCode.Success;
        }

        string[][] rows = [["UNIT", "CHANGE", "FROM", "TO"], .. deployment.Plan.Steps.Select(RowOf)];
        string table = context.OutTerminal?.Table(rows, hasHeading: true) ?? ColumnWriter.Format(rows);
        await context.Out.WritePaintedAsync(table, CancellationToken.None);
        await SurgeRun.TellAsync(deployment.Plan, context);
        if (request.IsDryRun)
        {
            return ExitCode.Success;
        }

        if (await FollowAsync(deployment, request, cancel) != OperationPhase.Done)
        {
            return ExitCode.Failure;
        }

        await context.Out.WriteLineAsync($"Deployment {deployment.Number} is done.");
        return ExitCode.Success;
    }

    /// <summary>Returns the last phase.</summary>
    /// <exception cref="FleetApiException">All steps are done, but the wanted state does not hold.</exception>
    public async Task<OperationPhase> FollowAsync(Deployment deployment, DeployRequest? request, CancellationToken cancel)
    {
        var (number, plan, progress) = deployment;
        bool hasFailed = progress.Failure is not null;
        string advice = $"Deployment {number} continues in the cluster: see 'fleetctl history', or abort it with 'fleetctl rollback'.";
        var follower = new OperationFollower(context, advice, plan.Pace.Timeout + plan.Pace.Wait + _margin)
        {
            OnStatus = TellFailureAsync,
            OnStep = step => hasFailed ? Task.CompletedTask : context.Out.WriteLineAsync(Describe(step)),
        };
        var read = deployment.Operation is { } id
            ? limit => operations.ReadAsync(id, limit)
            : OlderOperations.Follow(operations, deployment, request);
        var end = await follower.FollowAsync(read, cancel);
        if (hasFailed)
        {
            await TellRestoreAsync(deployment, end);
        }

        return hasFailed || end.Reason is null ? end.Phase : throw new FleetApiException(end.Reason.Text);

        async Task TellFailureAsync(OperationStatus status)
        {
            if (!hasFailed && status.Reason is { Code: not ReasonCode.Incomplete } reason)
            {
                hasFailed = true;
                await context.Error.WriteLineAsync($"Deployment {number} failed: {reason.Text}. Restoring the old version.");
            }
        }
    }

    /// <summary>Follows the check of a deployment without steps, which exists only if one of its units is not healthy.</summary>
    private async Task CheckAsync(Deployment deployment, CancellationToken cancel)
    {
        if (deployment.Operation is not { } id)
        {
            return;
        }

        var follower = new OperationFollower(context, "Nothing was changed.", deployment.Plan.Pace.Timeout + _margin);
        if ((await follower.FollowAsync(limit => operations.ReadAsync(id, limit), cancel)).Reason is { } reason)
        {
            throw new FleetApiException(reason.Text);
        }
    }

    private async Task TellRestoreAsync(Deployment deployment, OperationStatus end)
    {
        string logs = end.Reason?.Code == ReasonCode.NotPrepared ? "" : " 'fleetctl logs UNIT' shows the output of the new one.";
        await context.Error.WriteLineAsync(end.Phase == OperationPhase.Restored
            ? $"The old version is restored.{logs}"
            : $"Deployment {deployment.Number} is halted: {end.Reason?.Text}.\n"
                + "The units may have different versions. Remove the cause, then deploy again or run 'fleetctl rollback'.");
        foreach (var step in deployment.Plan.Steps.Where(step => step is { RunsOnce: true, IsCheck: false, Machine: null }))
        {
            await context.Error.WriteLineAsync($"{step.Unit} is a oneshot command. If it has begun with its new file, it keeps it.");
        }

        foreach (var kept in end.Steps.Where(step => step.Action == StepAction.Skip))
        {
            await context.Error.WriteLineAsync($"{kept.Unit} stays until you destroy it, because {kept.Note}.");
        }
    }

    private static string[] RowOf(DeployStep planned)
    {
        var step = DeploymentStatus.StepOf(planned);
        return [NameOf(step), step.Action, ShortHash(planned.From), ShortHash(planned.To)];
    }

    private static string Describe(OperationStep step)
    {
        string verb = step.Action switch
        {
            StepAction.Create => "Created",
            StepAction.Check => "Checked",
            _ => "Replaced",
        };
        return step.Note is null ? $"{verb} {NameOf(step)}" : $"{verb} {NameOf(step)} ({step.Note})";
    }

    private static string NameOf(OperationStep step) =>
        step.Machine is null ? step.Unit : $"{step.Unit}/{MachineLegend.ShortId(step.Machine, isFull: false)}";
}
