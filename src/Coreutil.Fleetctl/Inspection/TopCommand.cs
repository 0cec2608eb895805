using System.CommandLine;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Inspection;

/// <summary>Prints the present CPU and memory of machines and units. This command is an addition of coreutil.</summary>
internal sealed class TopCommand
{
    private readonly Argument<string[]> _units = new("[UNIT...]") { Arity = ArgumentArity.ZeroOrMore };
    private readonly Option<string?> _machine = new("--machine") { Description = "Only this machine" };
    private readonly Option<bool> _isWatching = new("--watch", "-w") { Description = "Measure again and again" };
    private readonly OutputOption _output = new();
    private readonly AppOption _app = new();

    private readonly Option<string> _order = new Option<string>("--sort")
    {
        Description = "Order of the rows: cpu, memory or name",
        DefaultValueFactory = _ => "cpu",
    }.AcceptOnlyFromAmong("cpu", "memory", "name");

    public static Command Create(FleetctlSession session)
    {
        var top = new TopCommand();
        var command = new Command("top", "Print the CPU and memory of machines and units")
        {
            top._units, top._machine, top._order, top._isWatching,
        };
        top._app.AddTo(command);
        top._output.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunConnectedAsync(
            parsed, connection => top.RunAsync(connection, session.Context, parsed, cancel), why => $"Error measuring: {why}", cancel));
        return command;
    }

    private async Task<int> RunAsync(FleetctlConnection connection, AppletContext context, ParseResult parsed, CancellationToken cancel)
    {
        if (!parsed.GetValue(_isWatching))
        {
            bool isComplete = await Observation.AskAsync(limit => PrintAsync(connection, context, parsed, limit), context.Time, cancel);
            return isComplete ? ExitCode.Success : ExitCode.Failure;
        }

        return await ListWatch.RunAsync(context, _output.IsJson(parsed), PrintRoundAsync, cancel);

        async Task<int> PrintRoundAsync(AppletContext round, CancellationToken limit)
        {
            // A silent machine does not end the watch.
            await PrintAsync(connection, round, parsed, limit);
            return ExitCode.Success;
        }
    }

    /// <summary>Returns true if all machines have answered.</summary>
    private async Task<bool> PrintAsync(FleetctlConnection connection, AppletContext context, ParseResult parsed, CancellationToken cancel)
    {
        var machines = await connection.Api.ListMachinesAsync(cancel);
        var usages = await MeasureAsync(connection, parsed, machines.Select(machine => machine.Id), cancel);
        var tables = new UsageTables(usages, machines);
        string text = _output.IsJson(parsed)
            ? OutputOption.Format(json => JsonSerializer.Serialize(json, usages, InspectionJson.Default.MachineUsageArray))
            : tables.Format(parsed.GetRequiredValue(_order), context.OutTerminal);
        await context.Out.WritePaintedAsync(text, cancel);
        foreach (string gap in tables.ListGaps())
        {
            await context.Error.WriteLineAsync(PlainText.Of(gap).AsMemory(), cancel);
        }

        return usages.All(machine => machine.Error is null);
    }

    /// <summary>Asks only the machines that have one of the selected units.</summary>
    private async Task<MachineUsage[]> MeasureAsync(
        FleetctlConnection connection, ParseResult parsed, IEnumerable<string> machineIds, CancellationToken cancel)
    {
        var inspection = connection.DemandInspection();
        var filter = await MachineFilter.ReadAsync(connection.Api, parsed.GetValue(_machine), cancel);
        var units = await SelectUnitsAsync(connection.Api, parsed, cancel);
        if (units is not null)
        {
            var states = await connection.Api.ListStatesAsync(cancel);
            machineIds = states.Where(state => units.Contains(state.Name)).Select(state => state.MachineId);
        }

        var asked = machineIds.Where(filter.Selects).ToHashSet(StringComparer.Ordinal);
        if (asked.Count == 0)
        {
            string reason = units is null
                ? "no such machine is up: see 'fleetctl list-machines --all'"
                : "no selected machine has these units: see 'fleetctl list-units'";
            throw new FleetApiException(filter.Unknown ?? reason);
        }

        var usages = await inspection.MeasureAsync(asked, cancel);
        return [.. usages.Select(usage => usage with { Units = usage.Units.RemoveAll(unit => units?.Contains(unit.Name) == false) })];
    }

    /// <summary>Returns null for all units. A template stands for its instances.</summary>
    private async Task<HashSet<string>?> SelectUnitsAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
    {
        string[] arguments = parsed.GetRequiredValue(_units);
        if (await _app.FindAsync(api, parsed, cancel) is { } app)
        {
            return [.. app.Select(arguments)];
        }

        if (arguments.Length == 0)
        {
            return null;
        }

        var all = (await api.ListUnitsAsync(cancel)).Select(unit => unit.Name).ToHashSet(StringComparer.Ordinal);
        var instances = all.ToLookup(UnitName.Template);
        var selected = new HashSet<string>(StringComparer.Ordinal);
        foreach (string name in (await UnitPatterns.ExpandAsync(api, arguments, cancel)).Select(UnitName.Mangle))
        {
            if (!all.Contains(name) && !instances.Contains(name))
            {
                throw new FleetApiException($"unit {name} does not exist") { Advice = "See 'fleetctl list-units'." };
            }

            selected.UnionWith([name, .. instances[name]]);
        }

        return selected;
    }
}
