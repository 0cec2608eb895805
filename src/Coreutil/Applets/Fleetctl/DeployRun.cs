using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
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
        if (deployment.Plan.Steps.IsEmpty)
        {
            await context.Out.WriteAsync(IsQuietIfIdle ? "" : "Nothing to do: all units have these files.\n");
            return ExitCode.Success;
        }

        string[][] rows =
        [
            ["UNIT", "CHANGE", "FROM", "TO"],
            .. deployment.Plan.Steps.Select(step => (string[])[NameOf(step), step.From is null ? "create" : "replace", ShortHash(step.From), ShortHash(step.To)]),
        ];
        string table = context.OutTerminal?.Table(rows, hasHeading: true) ?? ColumnWriter.Format(rows);
        await context.Out.WritePaintedAsync(table, CancellationToken.None);
        await SurgeRun.TellAsync(deployment.Plan, context);
        if (request.IsDryRun)
        {
            return ExitCode.Success;
        }

        if (await FollowAsync(deployment, cancel) != DeployPhase.Done)
        {
            return ExitCode.Failure;
        }

        if ((await operations.DeployAsync(request with { IsDryRun = true, IsSurge = false }, cancel)).Plan.Steps is [var missed, ..])
        {
            throw new FleetApiException($"{missed.Unit} was created, changed or destroyed meanwhile, and does not have the new file: deploy again");
        }

        await context.Out.WriteLineAsync($"Deployment {deployment.Number} is done.");
        return ExitCode.Success;
    }

    /// <summary>Returns the last phase.</summary>
    public async Task<DeployPhase> FollowAsync(Deployment deployment, CancellationToken cancel)
    {
        var (number, plan, seen) = deployment;
        var watch = new OperationWatch(context, $"Deployment {number} continues in the cluster: see 'fleetctl history', or abort it with 'fleetctl rollback'.");
        while (!seen.IsOver)
        {
            var status = await watch.UntilAsync(
                limit => operations.ReadDeploymentAsync(number, limit),
                status => status.Progress != seen ? null : status.Waiting ?? "the engine observes the present batch",
                plan.Pace.Timeout + plan.Pace.Wait + _margin,
                cancel);
            if (status.Revision != plan.Revision)
            {
                plan = Array.Find(await operations.ListDeploymentsAsync(cancel), one => one.Number == number)?.Plan ?? plan;
            }

            var now = status.Progress;
            foreach (var step in now.Failure is null ? plan.Steps.Take(now.Checked).Skip(seen.Checked) : [])
            {
                string note = step.Target == TargetState.Loaded ? " (only loaded, so not tested)" : "";
                await context.Out.WriteLineAsync($"{(step.From is null ? "Created" : "Replaced")} {NameOf(step)}{note}");
            }

            if (seen.Failure is null && now.Failure is not null)
            {
                await context.Error.WriteLineAsync($"Deployment {number} failed: {now.Failure}. Restoring the old version.");
            }

            seen = now;
        }

        if (seen.Phase != DeployPhase.Done)
        {
            await context.Error.WriteLineAsync(seen.Phase == DeployPhase.Restored
                ? "The old version is restored. 'fleetctl logs UNIT' shows the output of the new one."
                : $"Deployment {number} is halted: {seen.Failure}.\nThe units may have different versions. Remove the cause, then deploy again or run 'fleetctl rollback'.");
        }

        foreach (var step in plan.Steps.Where(step => step is { RunsOnce: true, Machine: null } && seen.Failure is not null))
        {
            await context.Error.WriteLineAsync($"{step.Unit} is a oneshot command. If it has got its new file, it keeps it.");
        }

        return seen.Phase;
    }

    private static string NameOf(DeployStep step) => step.Machine is null ? step.Unit : $"{step.Unit}/{MachineLegend.ShortId(step.Machine, isFull: false)}";
}
