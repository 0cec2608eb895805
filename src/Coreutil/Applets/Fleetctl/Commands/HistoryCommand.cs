using System.CommandLine;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl.Commands;

/// <summary>
/// Lists the latest deployments with a row for each changed service, or who has changed what. This command is an addition of coreutil.
/// </summary>
internal static class HistoryCommand
{
    public static Command Create(FleetctlSession session)
    {
        var isOfChanges = new Option<bool>("--changes") { Description = "List who has changed what, in place of the deployments" };
        var command = ListCommand.CreateChoosing(
            session, "history", "List the latest deployments", "number,time,unit,from,to,state,note", fieldOfAll: null,
            message => $"Error reading the history: {message}", parsed => parsed.GetValue(isOfChanges) ? ListChangesAsync : RunAsync);
        command.Add(isOfChanges);
        command.Add(new Argument<string[]>("[UNIT...]") { Arity = ArgumentArity.ZeroOrMore });
        return command;
    }

    private static async Task<int> RunAsync(IFleetApi api, AppletContext context, ListCommand.Request request, CancellationToken cancel)
    {
        var rows =
            from deployment in await api.Operations.ListDeploymentsAsync(cancel)
            from steps in request.Words.DefaultIfEmpty().SelectMany(word => RollbackCommand.Select(deployment, word)).Distinct()
                .GroupBy(step => (Service: Instance.ServiceOf(step.Unit), step.From, step.To))
            select new Row(deployment, steps.Count() == 1 ? steps.First() : steps.First() with { Unit = steps.Key.Service });
        var columns = new Dictionary<string, Func<Row, string>>
        {
            ["number"] = row => $"{row.Deployment.Number}",
            ["time"] = row => ListMachinesCommand.TimeText(row.Deployment.Plan.Time),
            ["unit"] = row => row.Step.Unit,
            ["from"] = row => Hash(row.Step.From),
            ["to"] = row => Hash(row.Step.To),
            ["state"] = row => row.Deployment.Progress.Phase.ToString().ToLowerInvariant(),
            ["note"] = row => row.Deployment.Progress.Failure ?? row.Deployment.Progress.Error?.Text ?? NoteOf(row.Deployment.Plan),
            ["by"] = row => ListCommand.OrDash(row.Deployment.Plan.By),
        };
        request = request with { TerminalColumn = ("by", "time") };
        return await ListCommand.PrintAsync(context, request, columns, rows, cancel, new Dictionary<string, Func<Row, JsonNode?>> { ["number"] = row => row.Deployment.Number });

        string Hash(string? hash) => request.IsFull ? ListCommand.OrDash(hash) : DeployRun.ShortHash(hash);
    }

    private static async Task<int> ListChangesAsync(
        IFleetApi api, AppletContext context, ListCommand.Request request, CancellationToken cancel)
    {
        var changes = (await api.Operations.ListChangesAsync(cancel))
            .Where(change => request.Words.Count == 0 || request.Words.Any(word => Concerns(change, word))).Reverse();
        var absences = await api.FindAbsencesAsync(cancel) ?? new([], []);
        var absent = absences.Machines.Concat(absences.Away).Select(MachineLegend.EntryOf);
        var machines = (await api.ListMachinesAsync(cancel)).AddRange(absent);
        var columns = new Dictionary<string, Func<ClusterEvent, string>>
        {
            ["time"] = change => ListMachinesCommand.TimeText(change.Time),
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
    private static bool Concerns(ClusterEvent change, string word) =>
        change.Unit.Length > 0 && (RollbackCommand.Means(word, change.Unit) || Instance.ServiceOf(UnitName.Mangle(word)) == change.Unit);

    private static string NoteOf(DeployPlan plan) => plan switch
    {
        { Undoes: { } number } => $"undoes {number}",
        { Secret: not null } => $"secret {string.Join(',', plan.AllSecrets.Select(secret => secret.To.Name))}",
        _ => "-",
    };

    private sealed record Row(Deployment Deployment, DeployStep Step);
}
