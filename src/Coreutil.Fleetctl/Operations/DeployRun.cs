using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleetctl.Apps;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Selection;

namespace Coreutil.Fleetctl.Operations;

/// <summary>Prints the plan of a deployment, and follows it to its end. deploy and rollback use it.</summary>
internal sealed class DeployRun(IFleetApi api, AppletContext context)
{
    /// <summary>The engine enforces the time limits. fleetctl gives up only if no engine works.</summary>
    private static readonly TimeSpan _margin = TimeSpan.FromMinutes(2);

    // What the cluster has answered so far.
    private Deployment? _answer;
    private OperationStatus? _end;
    private RouteVerdict _routes = RouteVerdict.None;

    /// <summary>True: a deployment without steps prints nothing.</summary>
    public bool IsQuietIfIdle { get; init; }

    /// <summary>Is printed before a plan that changes something.</summary>
    public string? Note { get; init; }

    /// <summary>The deployment is done only if the routes of these units are served.</summary>
    public IReadOnlyCollection<LocalUnit> Units { get; init; } = [];

    /// <summary>Sends the request, if it is no ordinary deployment.</summary>
    public Func<DeployRequest, CancellationToken, Task<Deployment>>? Send { get; init; }

    public static string ShortHash(string? hash) => hash is null ? "-" : hash[..Math.Min(hash.Length, 7)];

    public async Task<int> RunAsync(DeployRequest request, CancellationToken cancel)
    {
        var send = Send ?? api.Operations.DeployAsync;
        return await ShowAsync(await new WaitingLine(api, context).SendAsync(() => send(request, cancel), cancel), request, cancel);
    }

    /// <summary>Makes a silent dry run, so that a refusal comes before the uploads.</summary>
    /// <exception cref="FleetApiException">The deployment would be refused.</exception>
    public async Task AskAheadAsync(DeployRequest request, CancellationToken cancel)
    {
        var trial = request with { IsDryRun = true, WithTexts = false };
        try
        {
            await api.Operations.DeployAsync(trial, cancel);
        }
        catch (FleetApiException refused) when (refused.Code is not (ErrorCode.Invalid or ErrorCode.TooOld))
        {
            // A deployment under way may bring what this one lacks, so only the request itself can tell. That of a preview brings nothing.
            var others = await api.Operations.ListDeploymentsAsync(cancel);
            if (others.All(other => other.Progress.IsOver || (other.Plan.IsOfPreview && other.Plan.App != request.App)))
            {
                await api.Operations.DeployAsync(trial, cancel);
            }
        }
    }

    /// <summary>Prints the answer to a request, follows the deployment, and returns the exit code.</summary>
    public async Task<int> ShowAsync(Deployment deployment, DeployRequest request, CancellationToken cancel)
    {
        _answer = deployment;
        await AdmissionCheck.WarnAsync(context, deployment.Warnings);
        context.Error.Note(deployment.AdmissionNotes);
        await TellNotesAsync(deployment, request);
        if (!deployment.Plan.HasChanges)
        {
            await TellDataAsync(deployment, request, cancel);
            await CheckAsync(deployment, cancel);
            context.Out.Write(IsQuietIfIdle ? "" : "Nothing to do: all units have these files.\n");
            await JudgeRoutesAsync(request, cancel);
            await TellRoutesAsync(subject: "the units have these files");
            return ExitCode.Success;
        }

        if (Note is not null)
        {
            context.Error.Note(Note);
        }

        string[][] rows = [["UNIT", "CHANGE", "FROM", "TO"], .. RowsOf(deployment.Plan)];
        string table = context.OutTerminal?.Table(rows, hasHeading: true) ?? ColumnWriter.Format(rows);
        await context.Out.WritePaintedAsync(table, CancellationToken.None);
        if (deployment.Texts is { } texts)
        {
            context.Out.WriteLine(DeployDiff.Format(FileChange.Join(FileChange.Of(deployment.Plan)), texts));
        }

        foreach (var step in deployment.Plan.Steps.Where(step => step.Renames is not null))
        {
            context.Out.WriteLine($"{step.Renames!.Unit} stops first, and then {step.Unit} takes over its data.");
        }

        foreach (var step in deployment.Plan.Steps.Where(step => step is { FromTarget: not null, Machine: null }))
        {
            context.Out.WriteLine($"{step.Unit} {(step.IsDemoting ? "stops, and is then only loaded" : "starts")}.");
        }

        await SurgeRun.TellAsync(deployment.Plan, request.IsSurge, context);
        if (request.IsDryRun)
        {
            return ExitCode.Success;
        }

        if (await FollowAsync(deployment, request, cancel) != OperationPhase.Done)
        {
            return ExitCode.Failure;
        }

        await JudgeRoutesAsync(request, cancel);
        context.Out.Write(_routes.Faults is [] ? $"Deployment {deployment.Number} is done.\n" : "");
        await TellRoutesAsync(subject: $"deployment {deployment.Number} has brought its files");
        return ExitCode.Success;
    }

    /// <summary>Returns the last phase.</summary>
    /// <exception cref="FleetApiException">All steps are done, but the wanted state does not hold.</exception>
    public async Task<OperationPhase> FollowAsync(Deployment deployment, DeployRequest? request, CancellationToken cancel)
    {
        var (number, plan, progress) = deployment;
        bool hasFailed = progress.Failure is not null;
        string advice = $"Deployment {number} continues in the cluster: see 'fleetctl history', or abort it with {deployment.AbortHint}.";
        var waits = new WaitReport(
            context, reason => TellCauseAsync(reason, limit => FailureReport.ReadAsync(api, plan, reason, limit), cancel));
        var follower = new OperationFollower(api, context, advice, TimeoutOf(plan))
        {
            FindAdvice = status => CanAbort(status) ? null : $"Deployment {number} continues in the cluster: see 'fleetctl history'.",
            HasNews = waits.HasNews,
            OnStatus = TellTroubleAsync,
            OnStep = step => hasFailed ? Task.CompletedTask : context.Out.WriteLineAsync(Describe(step)),
        };
        var end = _end = await follower.FollowAsync(limit => api.Operations.ReadAsync(DeploymentStatus.IdOf(number), limit), cancel);
        await TellDataAsync(deployment, request, cancel);
        if (hasFailed)
        {
            await TellRestoreAsync(deployment, end, cancel);
        }
        else
        {
            context.Error.Note(end.Warnings);
        }

        return hasFailed || end.Reason is null ? end.Phase : throw new FleetApiException(end.Reason.Text);

        // After its last step a deployment only removes units, and a restore is the abort itself.
        bool CanAbort(OperationStatus status) => !hasFailed && status.Steps.Length < plan.Steps.Length;

        async Task TellTroubleAsync(OperationStatus status)
        {
            await waits.TellAsync(status);
            if (!hasFailed && status.Reason is { Code: not ReasonCode.Incomplete } reason)
            {
                hasFailed = true;
                context.Error.WriteLine($"Deployment {number} failed: {reason.Text}. Restoring the old version.");
                await TellCauseAsync(reason, limit => FailureReport.ReadAsync(api, deployment, limit), cancel);
            }
        }
    }

    /// <summary>Returns the line of <c>-o json</c>, or nothing if the cluster has made no plan.</summary>
    public string FormatJson(bool isDryRun)
    {
        if (_answer is not var (number, plan, _))
        {
            return "";
        }

        bool hasBegun = plan.HasChanges && !isDryRun;
        string withoutRun = plan.HasChanges ? "planned" : "unchanged";
        var changes = RowsOf(plan).Select(row => new JsonObject { ["unit"] = row[0], ["change"] = row[1] });
        var phase = _routes.Faults is [] ? _end?.Phase ?? OperationPhase.Running : OperationPhase.Halted;
        var result = new JsonObject
        {
            ["app"] = plan.App,
            ["number"] = hasBegun ? number : null,
            ["state"] = hasBegun ? $"{phase}".ToLowerInvariant() : withoutRun,
            ["error"] = _end?.Reason?.Text ?? _routes.Faults.FirstOrDefault(),
            ["changes"] = new JsonArray([.. changes]),
            ["addresses"] = OutputOption.ArrayOf(_routes.Served.Select(address => address.Url).ToArray()),
            ["expires"] = ListCommand.OrNull(ListCommand.TimeText(_answer.Expires)),
        };
        return $"{result.ToJsonString()}\n";
    }

    private static TimeSpan TimeoutOf(DeployPlan plan)
    {
        // The downloads and the extra instance each have their time before a step shows as progress.
        var ofExtra = plan is { Surge: null, StandIns: null } ? TimeSpan.Zero : plan.Pace.Timeout;
        return plan.Pace.Timeout + ofExtra + plan.LongestTimeout.GetValueOrDefault() + plan.Pace.Wait + _margin;
    }

    /// <summary>Asks the planner, so that no message advises a rollback that it would refuse.</summary>
    public async Task<bool> CanUndoAsync(Deployment deployment, CancellationToken cancel)
    {
        try
        {
            var trial = new DeployRequest(Files: [], deployment.Plan.Pace) { Undoes = deployment.Number, IsDryRun = true };
            await api.Operations.RollBackAsync(trial with { App = deployment.Plan.App }, cancel);
            return true;
        }
        catch (FleetApiException)
        {
            return false;
        }
    }

    private async Task JudgeRoutesAsync(DeployRequest request, CancellationToken cancel) =>
        _routes = request.IsDryRun ? RouteVerdict.None : await RouteReport.JudgeAsync(api, context, Units, cancel);

    /// <exception cref="FleetApiException">A route is not served. The new files stay, because the old ones would lack the same.</exception>
    private Task TellRoutesAsync(string subject) =>
        _routes.TellAsync(context, subject, "The files stay. Remove the cause, then deploy again to see that the address works.");

    private async Task TellNotesAsync(Deployment deployment, DeployRequest request)
    {
        foreach (string remark in deployment.Remarks ?? [])
        {
            await context.Error.WriteLineAsync(remark);
        }

        string unwanted = request.Undoes is null ? "has no file any more" : "is not in the old version";
        foreach (var note in deployment.Notes ?? [])
        {
            if (note.Action == StepAction.Adopt)
            {
                context.Out.WriteLine($"{(request.IsDryRun ? "Would adopt" : "Adopted")} {note.Unit}");
                continue;
            }

            context.Error.WriteLine($"{note.Unit} {unwanted}, but stays, because {note.Note}.");
        }
    }

    private async Task TellDataAsync(Deployment deployment, DeployRequest? request, CancellationToken cancel)
    {
        var units = deployment.Plan.Steps.Select(step => step.Unit).Concat(request?.Files.Select(file => file.Name) ?? []);
        string[] known = [.. deployment.Warnings ?? [], .. deployment.AdmissionNotes ?? []];
        await new DataWarnings(api, context) { Known = known }.TellAsync(units, cancel);
    }

    private async Task TellCauseAsync(OperationReason reason, Func<CancellationToken, Task<string>> read, CancellationToken cancel)
    {
        if (reason is not { Code: ReasonCode.UnitFailed or ReasonCode.NotHealthy, Machine: not null })
        {
            return;
        }

        try
        {
            string report = await Observation.AskAsync(read, context.Time, cancel);
            context.Error.Write(report);
        }
        catch (Exception unreadable) when (unreadable is FleetApiException or IOException)
        {
            context.Error.WriteLine($"The journal of {reason.Unit} cannot be read: {unreadable.Message}");
        }
    }

    /// <summary>Follows the check of a deployment without steps, which exists only if one of its units is not healthy.</summary>
    private async Task CheckAsync(Deployment deployment, CancellationToken cancel)
    {
        if (deployment.Operation is not { } id)
        {
            return;
        }

        var follower = new OperationFollower(api, context, "Nothing was changed.", deployment.Plan.Pace.Timeout + _margin);
        _end = await follower.FollowAsync(limit => api.Operations.ReadAsync(id, limit), cancel);
        if (_end.Reason is { } reason)
        {
            throw new FleetApiException(reason.Text);
        }
    }

    private async Task TellRestoreAsync(Deployment deployment, OperationStatus end, CancellationToken cancel)
    {
        bool canUndo = end.Phase == OperationPhase.Halted && await CanUndoAsync(deployment, cancel);
        string rollback = canUndo ? $" or run {Hint.ForApp(deployment.Plan.App, "rollback")}" : "";
        string logs = end.Reason?.Code == ReasonCode.NotPrepared ? "" : " 'fleetctl logs UNIT' shows the output of the new one.";
        context.Error.WriteLine(end.Phase == OperationPhase.Restored
            ? $"The old version is restored.{logs}"
            : $"Deployment {deployment.Number} is halted: {end.Reason?.Text}.\n"
                + $"The units may have different versions. Remove the cause, then deploy again{rollback}.");
        context.Error.Note(end.Warnings);
        foreach (string route in end.OpenRoutes ?? [])
        {
            context.Error.WriteLine($"{route} is open to everyone until a deployment with its password succeeds.");
        }

        foreach (var step in deployment.Plan.Steps.Where(step => step is { RunsOnce: true, IsCheck: false, Machine: null }))
        {
            context.Error.WriteLine($"{step.Unit} is a oneshot command, so once its new file has started, the old one is not restored.");
        }

        foreach (var step in deployment.Plan.Steps.Where(step => step.Renames is not null && end.Phase == OperationPhase.Halted))
        {
            context.Error.WriteLine($"To undo the rename, destroy {step.Unit}, and then start {step.Renames!.Unit}.");
        }

        foreach (var kept in end.Steps.Where(step => step.Action == StepAction.Skip))
        {
            context.Error.WriteLine($"{kept.Unit} stays until you destroy it, because {kept.Note}.");
        }
    }

    private static IEnumerable<string[]> RowsOf(DeployPlan plan) =>
        plan.Steps.Select(RowOf).Concat(plan.Removals.Select(one => (string[])[one.Unit, StepAction.Destroy, ShortHash(one.From), "-"]));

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
            StepAction.Destroy => "Destroyed",
            _ => "Replaced",
        };
        return step.Note is null ? $"{verb} {NameOf(step)}" : $"{verb} {NameOf(step)} ({step.Note})";
    }

    private static string NameOf(OperationStep step) =>
        step.Machine is null ? step.Unit : $"{step.Unit}/{MachineLegend.ShortId(step.Machine, isFull: false)}";
}
