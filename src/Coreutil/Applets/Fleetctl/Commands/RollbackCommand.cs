using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Operations;
using Coreutil.Fleet.Registry;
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
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => RunAsync(api, session.Context, parsed.GetRequiredValue(which), options.Read(parsed), cancel),
            message => $"Error rolling back: {message}",
            cancel));
        return command;
    }

    /// <summary>Returns the units of a deployment that a word selects: its number, a unit, a template with or without "@", or a pattern.</summary>
    internal static DeployStep[] Select(Deployment deployment, string? word) =>
    [
        .. deployment.Plan.Steps.Where(step => step.Machine is null
            && (word is null || word == $"{deployment.Number}" || Means(word, step.Unit))),
    ];

    /// <summary>True if the word is the unit, its template, the part before the @, or a pattern that fits.</summary>
    internal static bool Means(string word, string unit) =>
        word == UnitName.Prefix(unit) || UnitName.Mangle(word) == Instance.ServiceOf(unit) || UnitPatterns.IsMatch(word, unit);

    private static async Task<int> RunAsync(IFleetApi api, AppletContext context, string[] words, DeployRequest request, CancellationToken cancel)
    {
        if (words.Length > 1)
        {
            await context.Error.WriteLineAsync("At most one deployment or unit can be given");
            return ExitCode.Usage;
        }

        string? word = words.FirstOrDefault();
        var deployment = (await api.Operations.ListDeploymentsAsync(cancel)).LastOrDefault(one => Select(one, word).Length > 0)
            ?? throw new FleetApiException($"there is no deployment{(word is null ? "" : $" for {word}")}: see 'fleetctl history'");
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

        if (deployment.Plan.Secret is { } secret)
        {
            var back = request with { Secret = secret.From, Undoes = deployment.Number };
            return await new DeployRun(api.Operations, context).RunAsync(back, cancel);
        }

        var present = (await api.ListUnitsAsync(cancel)).Select(unit => unit.Name).ToHashSet(StringComparer.Ordinal);
        var steps = Select(deployment, word).Where(step => !step.IsCheck && present.Contains(step.Unit)).DistinctBy(step => step.Unit)
            .Select(step => UnitName.IsTemplate(step.Unit) ? step with { From = deployment.Plan.FindOldFile(step.Unit) } : step)
            .ToLookup(step => step is { From: not null, RunsOnce: false });
        foreach (var kept in steps[false])
        {
            await context.Error.WriteLineAsync(kept.From is null
                ? $"Deployment {deployment.Number} created {kept.Unit}. It stays until you destroy it."
                : $"{kept.Unit} keeps its file, because the old command would run again.");
        }

        return steps.Contains(true)
            ? await new DeployRun(api.Operations, context).RunAsync(
                request with { Files = [.. steps[true].Select(step => new DeployFile(step.Unit, Hash: step.From))], Undoes = deployment.Number }, cancel)
            : throw new FleetApiException($"no unit of deployment {deployment.Number} can go back");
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
        var phase = await new DeployRun(api.Operations, context).FollowAsync(deployment with { Operation = id }, request: null, cancel);
        return phase == OperationPhase.Restored ? ExitCode.Success : ExitCode.Failure;
    }
}
