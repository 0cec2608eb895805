using System.CommandLine;
using Coreutil.Applets.Fleetctl.Apps;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl.Commands;

/// <summary>Aborts the running deployment, or undoes an earlier one with a new deployment. This command is an addition of coreutil.</summary>
internal static class RollbackCommand
{
    public static Command Create(FleetctlSession session)
    {
        var which = new Argument<string[]>("[NUMBER|UNIT]") { Arity = ArgumentArity.ZeroOrMore };
        var options = new DeployOptions();
        var command = new Command("rollback", "Abort or undo a deployment, by default the last one") { which };
        options.AddTo(command);
        var release = new ReleaseOptions(command, "the units that the deployment has created");
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => RunAsync(api, session.Context, parsed.GetRequiredValue(which), release.Apply(options.Read(parsed), parsed), cancel),
            message => $"Error rolling back: {message}",
            cancel));
        return command;
    }

    /// <summary>Returns the units of a deployment that a word selects: its number, a unit, a template with or without "@", or a pattern.</summary>
    internal static FileChange[] Select(Deployment deployment, string? word, string? app)
    {
        if (app is not null && deployment.Plan.App != app)
        {
            return [];
        }

        bool isWhole = word is null || word == $"{deployment.Number}";
        return [.. FileChange.Of(deployment.Plan).Where(change => isWhole || UnitPatterns.Means(word!, change.Unit, app))];
    }

    private static async Task<int> RunAsync(IFleetApi api, AppletContext context, string[] words, DeployRequest request, CancellationToken cancel)
    {
        if (words.Length > 1)
        {
            await context.Error.WriteLineAsync("At most one deployment or unit can be given");
            return ExitCode.Usage;
        }

        string? word = words.FirstOrDefault();
        var deployment = await FindAsync(api, word, request.App, cancel);
        var selected = Select(deployment, word, request.App).Select(change => change.Unit).ToHashSet(StringComparer.Ordinal);
        if (!deployment.Progress.IsOver)
        {
            if (request.IsSurge && deployment.Plan.Surge is null)
            {
                await context.Error.WriteLineAsync($"Deployment {deployment.Number} began without --surge, and is restored without it.");
            }

            return await AbortAsync(api, context, deployment, request.IsDryRun, cancel);
        }

        // "deploy || rollback" must not go back by two versions.
        if (deployment.Progress.Phase == OperationPhase.Restored)
        {
            await context.Out.WriteLineAsync($"Nothing to do: deployment {deployment.Number} has restored the old version. To undo an earlier one, give its number.");
            return ExitCode.Success;
        }

        request = request with { App = deployment.Plan.App, Undoes = deployment.Number };
        var back = deployment.Plan.Secret is { } secret
            ? request with { Secret = secret.From }
            : await PlanAsync(api, context, deployment, selected, request, cancel);
        return await new DeployRun(api, context).RunAsync(back, cancel);
    }

    private static async Task<Deployment> FindAsync(IFleetApi api, string? word, string? app, CancellationToken cancel)
    {
        var all = await api.Operations.ListDeploymentsAsync(cancel);
        if (all.LastOrDefault(one => Select(one, word, app).Length > 0) is not { } last)
        {
            string which = (app is null ? "" : $" of {app}") + (word is null ? "" : $" for {word}");
            throw new FleetApiException($"there is no deployment{which}: see 'fleetctl history'");
        }

        if (word is null && last.Plan.App != app)
        {
            throw new FleetApiException($"the last deployment is of the application {last.Plan.App}")
            {
                Advice = $"Add --app {last.Plan.App} if you mean that, or give a number from 'fleetctl history'.",
            };
        }

        return last;
    }

    /// <summary>Returns the request that undoes a deployment in the selected units, and names those that stay as they are.</summary>
    private static async Task<DeployRequest> PlanAsync(
        IFleetApi api, AppletContext context, Deployment undone, HashSet<string> selected, DeployRequest request, CancellationToken cancel)
    {
        var (number, plan, progress) = undone;
        var present = (await api.ListUnitsAsync(cancel)).Select(unit => unit.Name).ToHashSet(StringComparer.Ordinal);
        var files = new List<DeployFile>();
        var created = new List<string>();
        var steps = plan.Steps.Where(step => step is { Machine: null, IsCheck: false } && selected.Contains(step.Unit));
        foreach (var step in steps.IntersectBy(present, step => step.Unit))
        {
            string? old = UnitName.IsTemplate(step.Unit) ? plan.FindOldFile(step.Unit) : step.From;
            if (old is not null && !step.RunsOnce)
            {
                files.Add(new(step.Unit, Hash: old));
            }
            else if (old is null && (request.IsPruning || RaisesCount(step)))
            {
                created.Add(step.Unit);
            }
            else
            {
                await context.Error.WriteLineAsync(old is null
                    ? $"Deployment {number} created {step.Unit}. It stays until you destroy it."
                    : $"{step.Unit} keeps its file, because the old command would run again.");
            }
        }

        var removals = plan.Removals.Where(one => progress.IsCommitted && selected.Contains(one.Unit) && !present.Contains(one.Unit))
            .ToLookup(removal => removal.CanReturn);
        files.AddRange(removals[true].Select(removal => new DeployFile(removal.Unit, Hash: removal.From)));
        foreach (var removal in removals[false])
        {
            await context.Error.WriteLineAsync($"{removal.Unit} does not come back, because it was stopped or would run again.");
        }

        return files.Count + created.Count > 0
            ? request with { Files = [.. files], Remove = [.. created], IsPruning = false }
            : throw new FleetApiException($"no unit of deployment {number} can go back");

        bool RaisesCount(DeployStep step) => plan.App is not null && !step.RunsOnce
            && UnitName.Template(step.Unit) is { } template && present.Contains(template) && !plan.Creates(template);
    }

    private static async Task<int> AbortAsync(
        IFleetApi api, AppletContext context, Deployment deployment, bool isDryRun, CancellationToken cancel)
    {
        if (isDryRun)
        {
            await context.Out.WriteLineAsync($"Deployment {deployment.Number} is under way. A rollback would abort it.");
            return ExitCode.Success;
        }

        string? id = await OperationFollower.IsOfferedAsync(api, cancel) ? DeploymentStatus.IdOf(deployment.Number) : null;
        await api.Operations.AbortDeploymentAsync(deployment.Number, cancel);
        var phase = await new DeployRun(api, context).FollowAsync(deployment with { Operation = id }, request: null, cancel);
        return phase == OperationPhase.Restored ? ExitCode.Success : ExitCode.Failure;
    }
}
