using System.CommandLine;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Applets.Fleetctl.Commands;

/// <summary>Lists the latest deployments, with a row for each changed service. This command is an addition of coreutil.</summary>
internal static class HistoryCommand
{
    public static Command Create(FleetctlSession session)
    {
        var command = ListCommand.Create(
            session, "history", "List the latest deployments", "number,time,unit,from,to,state,note", fieldOfAll: null, message => $"Error reading the history: {message}", RunAsync);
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
            ["note"] = row => row.Deployment.Progress.Failure ?? NoteOf(row.Deployment.Plan),
        };
        return await ListCommand.PrintAsync(context, request, columns, rows, cancel, new Dictionary<string, Func<Row, JsonNode?>> { ["number"] = row => row.Deployment.Number });

        string Hash(string? hash) => request.IsFull ? ListCommand.OrDash(hash) : DeployRun.ShortHash(hash);
    }

    private static string NoteOf(DeployPlan plan) => plan switch
    {
        { Undoes: { } number } => $"undoes {number}",
        { Secret: { } secret } => $"secret {secret.To.Name}",
        _ => "-",
    };

    private sealed record Row(Deployment Deployment, DeployStep Step);
}
