using System.CommandLine;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Lists the timers with their last result and their next run. This command is an addition of coreutil.</summary>
internal static class ListTimersCommand
{
    public static Command Create(FleetctlSession session) => ListCommand.CreateOfUnits(
        session, "list-timers", "List the timers with their last result and their next run", "unit,machine,next,last,result,skipped",
        fieldOfAll: null, message => $"Error listing timers: {message}", RunAsync);

    private static async Task<int> RunAsync(IFleetApi api, AppletContext context, ListCommand.Request request, CancellationToken cancel)
    {
        var runs = await api.Operations.ListRunsAsync(unit: null, cancel);
        var timers = Array.FindAll(runs, report => report.Activates is not null && request.Lists(report.Unit));
        foreach (var timer in timers.Where(timer => timer.Obstacle is not null))
        {
            await context.Error.WriteLineAsync(PlainText.Of($"WARNING: {timer.Unit} {timer.Obstacle}").AsMemory(), cancel);
        }

        var machines = await api.ListMachinesAsync(cancel);
        var columns = new Dictionary<string, Func<RunReport, string>>
        {
            ["unit"] = timer => timer.Unit,
            ["machine"] = timer => timer.Machine is { } id ? MachineLegend.Of(id, machines, request.IsFull) : "-",
            ["next"] = timer => ListCommand.TimeText(timer.Next),
            ["last"] = timer => ListCommand.TimeText(timer.Last?.Started),
            ["result"] = timer => WordOf(timer.Last) + (timer.Last is { ExitCode: > 0 and var code } ? $" ({code})" : ""),
            ["skipped"] = timer => timer.Once ? $"{timer.Skipped}" : "-",
            ["lastskipped"] = timer => ListCommand.TimeText(timer.LastSkipped),
            ["activates"] = timer => timer.Activates!,
            ["code"] = timer => ListCommand.OrDash($"{timer.Last?.ExitCode}"),
            ["note"] = timer => ListCommand.OrDash(timer.Last?.Note),
            ["host"] = timer => MachineLegend.HostOf(timer.Machine, machines),
        };
        var values = new Dictionary<string, Func<RunReport, JsonNode?>>
        {
            ["machine"] = timer => ListCommand.OrNull(timer.Machine),
            ["result"] = timer => ListCommand.OrNull(WordOf(timer.Last)),
            ["skipped"] = timer => timer.Once ? timer.Skipped : null,
            ["code"] = timer => timer.Last?.ExitCode,
        };
        request = request with { TerminalColumns = [("host", "machine")] };
        return await ListCommand.PrintAsync(context, request, columns, timers, cancel, values);
    }

    private static string WordOf(UnitRun? run) => run switch
    {
        null => "-",
        { IsSkipped: true } => "skipped",
        _ => run.Result.ToString().ToLowerInvariant(),
    };
}
