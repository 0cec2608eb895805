using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Aborts the running deployment, or undoes an earlier one with a new deployment. This command is an addition of coreutil.</summary>
internal static class RollbackCommand
{
    public static Command Create(FleetctlSession session)
    {
        var which = new Argument<string[]>("[NUMBER|UNIT]") { Arity = ArgumentArity.ZeroOrMore };
        var options = new DeployOptions();
        var abort = new Option<bool>("--abort") { Description = "Only abort a running deployment, and never undo one that is done" };
        var command = new Command("rollback", "Abort or undo a deployment, by default the last one") { which, abort };
        options.AddTo(command);
        var release = new ReleaseOptions(command, "the units that the deployment has created");
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => RunAsync(api, session.Context, parsed.GetRequiredValue(which), RequestOf(parsed), parsed.GetValue(abort), cancel),
            message => $"Error rolling back: {message}",
            cancel));
        return command;

        DeployRequest RequestOf(ParseResult parsed) => release.Apply(options.Read(parsed), parsed);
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

    private static async Task<int> RunAsync(
        IFleetApi api, AppletContext context, string[] words, DeployRequest request, bool onlyAborts, CancellationToken cancel)
    {
        if (words.Length > 1)
        {
            context.Error.WriteLine("At most one deployment or unit can be given");
            return ExitCode.Usage;
        }

        string? word = words.FirstOrDefault();
        var deployment = await FindAsync(api, word, request.App, cancel);

        // Whoever aborts one deployment by its number usually waits behind it.
        if (request.IsDryRun || (onlyAborts && word is not null))
        {
            return await UndoAsync(api, context, deployment, word, request, onlyAborts, cancel);
        }

        var target = new CommandTarget(deployment.Plan.App ?? "") { Kind = CommandKind.Rollback };
        return await new WaitingLine(api, context).KeepPlaceAsync(target, CancelEarlierAndUndoAsync, cancel);

        async Task<int> CancelEarlierAndUndoAsync()
        {
            bool hasCancelled = await EarlierCommands.CancelAsync(api, context, target, "rollback", cancel);

            // One of them may have begun meanwhile.
            var last = await FindAsync(api, word, request.App, cancel);
            bool isDone = hasCancelled && onlyAborts && last.Progress.IsOver;
            return isDone ? ExitCode.Success : await UndoAsync(api, context, last, word, request, onlyAborts, cancel);
        }
    }

    private static async Task<int> UndoAsync(
        IFleetApi api, AppletContext context, Deployment deployment, string? word, DeployRequest request, bool onlyAborts,
        CancellationToken cancel)
    {
        if (!deployment.Progress.IsOver)
        {
            if (request.IsSurge && deployment.Plan is { Surge: null, StandIns: null })
            {
                context.Error.WriteLine($"Deployment {deployment.Number} began without --surge, and is restored without it.");
            }

            try
            {
                return await AbortAsync(api, context, deployment, request.IsDryRun, cancel);
            }
            catch (FleetApiException late) when (late.Code == ErrorCode.AlreadyDone)
            {
                // It has ended since the read, and so gets the rollback of a finished deployment.
                deployment = await FindAsync(api, $"{deployment.Number}", request.App, cancel);
                if (!deployment.Progress.IsOver)
                {
                    throw;
                }
            }
        }

        if (onlyAborts && word is null)
        {
            await TellSharedAsync(api, context, cancel);
        }

        // "deploy || rollback" must not go back by two versions.
        if (deployment.Progress.Phase == OperationPhase.Restored)
        {
            context.Out.WriteLine($"Nothing to do: deployment {deployment.Number} has restored the old version. To undo an earlier one, give its number.");
            return ExitCode.Success;
        }

        if (onlyAborts)
        {
            string undo = Hint.ForApp(deployment.Plan.App, "rollback", $"{deployment.Number}");
            throw new FleetApiException($"{deployment.Title} has ended, so nothing was aborted")
            {
                Advice = await new DeployRun(api, context).CanUndoAsync(deployment, cancel) ? $"{undo} undoes it." : null,
            };
        }

        string[]? selected = word is null ? null : [.. Select(deployment, word, request.App).Select(change => change.Unit).Distinct()];
        request = request with { App = deployment.Plan.App, Undoes = deployment.Number, Units = selected };
        string? note = FindNote(deployment, word);
        return await new DeployRun(api, context) { Note = note, Send = api.Operations.RollBackAsync }.RunAsync(request, cancel);
    }

    /// <summary>
    /// Informs the user of "deploy || rollback". Refused files may never have reached the cluster, so nothing shows whether there were
    /// any. Only a user who gives the number certainly means this deployment.
    /// </summary>
    private static string? FindNote(Deployment undone, string? word)
    {
        if (word == $"{undone.Number}" || undone.Progress is not { Phase: OperationPhase.Done, Error: null })
        {
            return null;
        }

        string units = word is null ? "" : $" of {word}";
        string kind = undone.Plan switch
        {
            { Undoes: { } earlier } => $" (the rollback of {earlier})",
            { Secret: { } secret } => $" (a new value of {secret.To.Name})",
            _ => "",
        };
        return $"This rollback undoes the last good release{units}, deployment {undone.Number}{kind}. "
            + "If deploy has refused files since, they changed nothing and need no rollback.";
    }

    private static async Task<Deployment> FindAsync(IFleetApi api, string? word, string? app, CancellationToken cancel)
    {
        var all = await api.Operations.ListDeploymentsAsync(cancel);
        if (word is null && all.LastOrDefault(one => one.Plan.App == app) is { Progress.IsOver: false } running)
        {
            return running;
        }

        // A preview gets a new secret by itself, which must not hide the deployment that has brought the value.
        var meant = all.Where(one => (word ?? app) is not null || one.Plan is not { IsOfPreview: true, Secret: not null });
        if (meant.LastOrDefault(one => Select(one, word, app).Length > 0) is not { } last)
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

    /// <summary>The change of a secret that applications share belongs to none of them, but may be what the user wants to end.</summary>
    private static async Task TellSharedAsync(IFleetApi api, AppletContext context, CancellationToken cancel)
    {
        var all = await api.Operations.ListDeploymentsAsync(cancel);
        foreach (var shared in all.Where(one => one is { Plan: { App: null, Secret: not null }, Progress.IsOver: false }))
        {
            context.Error.WriteLine($"Note: {shared.Title} is under way. {shared.AbortHint} aborts it.");
        }
    }

    private static async Task<int> AbortAsync(
        IFleetApi api, AppletContext context, Deployment deployment, bool isDryRun, CancellationToken cancel)
    {
        if (isDryRun)
        {
            context.Out.WriteLine($"Deployment {deployment.Number} is under way. A rollback would abort it.");
            return ExitCode.Success;
        }

        await api.Operations.AbortDeploymentAsync(deployment.Number, cancel);
        await new WaitingLine(api, context).LeaveAsync();
        var phase = await new DeployRun(api, context).FollowAsync(deployment, request: null, cancel);
        return phase == OperationPhase.Restored ? ExitCode.Success : ExitCode.Failure;
    }
}
