using System.CommandLine;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>
/// Lists the latest deployments with a row for each changed service, or who has changed what. This command is an addition of coreutil.
/// </summary>
internal static class HistoryCommand
{
    public static Command Create(FleetctlSession session)
    {
        var isOfChanges = new Option<bool>("--changes") { Description = "List who has changed what, in place of the deployments" };
        var hasDiff = new Option<bool>("--diff") { Description = "Also show the changed lines" };
        var app = new AppOption("Only the history of this application");
        var command = ListCommand.CreateChoosing(
            session, "history", "List the latest deployments", "number,time,unit,from,to,state,note", fieldOfAll: null,
            message => $"Error reading the history: {message}", Choose);
        command.Add(isOfChanges);
        command.Add(hasDiff);
        app.AddTo(command);
        command.Add(new Argument<string[]>("[UNIT...]") { Arity = ArgumentArity.ZeroOrMore });
        return command;

        ListCommand.Run Choose(ParseResult parsed) => async (api, context, request, cancel) => parsed.GetValue(isOfChanges)
            ? await ListChangesAsync(api, context, request, await app.FindAsync(api, parsed, cancel), cancel)
            : await ListAsync(api, context, request, app.Read(parsed), parsed.GetValue(hasDiff), cancel);
    }

    private static async Task<int> ListAsync(
        IFleetApi api, AppletContext context, ListCommand.Request request, string? app, bool hasDiff, CancellationToken cancel)
    {
        if (hasDiff && request.IsJson)
        {
            throw new FleetApiException("--diff prints text: leave out -o json");
        }

        Row[] rows =
        [
            .. from deployment in await api.Operations.ListDeploymentsAsync(cancel)
               let changes = request.Words.DefaultIfEmpty().SelectMany(word => RollbackCommand.Select(deployment, word, app))
               from change in FileChange.Join(changes)
               select new Row(deployment, change),
        ];
        int code = await PrintAsync(context, request, rows, cancel);
        foreach (var changes in hasDiff ? rows.GroupBy(row => row.Deployment.Number, row => row.Change) : [])
        {
            var texts = await api.Operations.ReadTextsAsync(changes.Key, cancel);
            context.Out.Write($"\nDeployment {changes.Key}:{DeployDiff.Format(changes, texts)}");
        }

        return code;
    }

    private static async Task<int> PrintAsync(AppletContext context, ListCommand.Request request, Row[] rows, CancellationToken cancel)
    {
        var columns = new Dictionary<string, Func<Row, string>>
        {
            ["number"] = row => $"{row.Deployment.Number}",
            ["time"] = row => ListCommand.TimeText(row.Deployment.Plan.Time),
            ["unit"] = row => row.Change.Unit,
            ["from"] = row => Hash(row.Change.From),
            ["to"] = row => Hash(row.Change.To),
            ["state"] = row => row.Deployment.Progress.Phase.ToString().ToLowerInvariant(),
            ["note"] = row => row.Deployment.Progress.Failure ?? row.Deployment.Progress.Error?.Text ?? NoteOf(row.Deployment.Plan),
            ["by"] = row => ListCommand.OrDash(row.Deployment.Plan.By),
            ["app"] = row => ListCommand.OrDash(row.Deployment.Plan.App),
            ["commit"] = row => ListCommand.OrDash(row.Deployment.Plan.Commit),
            ["message"] = row => ListCommand.OrDash(row.Deployment.Plan.Message),
        };
        request = request with { TerminalColumns = [("by", "time")] };
        var json = new Dictionary<string, Func<Row, JsonNode?>> { ["number"] = row => row.Deployment.Number };
        int code = await ListCommand.PrintAsync(context, request, columns, rows, cancel, json);

        // The labels get a table of their own, because the first one already fills a terminal.
        var labelled = rows.DistinctBy(row => row.Deployment.Number)
            .Where(row => row.Deployment.Plan is not { Commit: null, Message: null });
        if (request.IsForPeople(context) && labelled.Any())
        {
            context.Out.WriteLine();
            await ListCommand.PrintAsync(context, request with { Fields = "number,commit,message" }, columns, labelled, cancel);
        }

        return code;

        string Hash(string? hash) => request.IsFull ? ListCommand.OrDash(hash) : DeployRun.ShortHash(hash);
    }

    private static async Task<int> ListChangesAsync(
        IFleetApi api, AppletContext context, ListCommand.Request request, AppUnits? app, CancellationToken cancel)
    {
        var changes = (await api.Operations.ListChangesAsync(cancel)).Where(change => app?.Contains(change.Unit) != false)
            .Where(change => request.Words.Count == 0 || request.Words.Any(word => Concerns(change, word, app?.Name))).Reverse();
        var absences = await api.FindAbsencesAsync(cancel) ?? new([], []);
        var absent = absences.Machines.Concat(absences.Away).Select(MachineLegend.EntryOf);
        var machines = (await api.ListMachinesAsync(cancel)).AddRange(absent);
        var columns = new Dictionary<string, Func<ClusterEvent, string>>
        {
            ["time"] = change => ListCommand.TimeText(change.Time),
            ["by"] = change => change.By,
            ["change"] = change => change.Text,
            ["unit"] = change => ListCommand.OrDash(change.Unit),
            ["machine"] = change => ListCommand.OrDash(MachineLegend.ShortId(change.Machine, request.IsFull)),
            ["host"] = change => MachineLegend.HostOf(change.Machine, machines),
        };
        request = request.HasDefaultFields ? request with { Fields = string.Join(',', columns.Keys) } : request;
        return await ListCommand.PrintAsync(context, request, columns, changes, cancel);
    }

    /// <summary>The change of a template, which is a deployment, concerns each of its instances.</summary>
    private static bool Concerns(ClusterEvent change, string word, string? app) =>
        change.Unit.Length > 0 && (UnitPatterns.Means(word, change.Unit, app) || Instance.ServiceOf(UnitName.Mangle(word)) == change.Unit);

    private static string NoteOf(DeployPlan plan) => plan switch
    {
        { Undoes: { } number } => $"undoes {number}",
        { Secret: not null } => $"secret {string.Join(',', plan.AllSecrets.Select(secret => secret.To.Name))}",
        _ => "-",
    };

    private sealed record Row(Deployment Deployment, FileChange Change);
}
