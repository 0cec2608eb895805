using System.CommandLine;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Explains the placement of a unit with the engine's own reasons. This command is an addition of coreutil.</summary>
internal static class WhyCommand
{
    public static Command Create(FleetctlSession session)
    {
        var units = new Argument<string[]>("UNIT...") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("why", "Explain why units are on their machine, or have none") { units };
        var app = new AppOption();
        app.AddTo(command);
        var output = new OutputOption();
        output.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            async api =>
            {
                string[] names = await app.SelectAsync(api, parsed, parsed.GetRequiredValue(units), cancel);
                return await RunAsync(api, session.Context, names, cancel, output.IsJson(parsed));
            },
            message => $"Error asking for reasons: {message}",
            cancel));
        return command;
    }

    internal static async Task<int> RunAsync(
        IFleetApi api, AppletContext context, IReadOnlyList<string> units, CancellationToken cancel, bool isJson = false)
    {
        if (units.Count == 0)
        {
            await context.Error.WriteLineAsync("No units given".AsMemory(), cancel);
            return ExitCode.Usage;
        }

        var machines = await api.ListMachinesAsync(cancel);
        int code = ExitCode.Success;
        var reports = new List<PlacementReport>();
        foreach (string name in (await UnitPatterns.ExpandAsync(api, units, cancel)).Select(UnitName.Mangle))
        {
            if (await api.FindUnitAsync(name, cancel) is null)
            {
                await context.Error.WriteLineAsync($"Unit {name} does not exist.".AsMemory(), cancel);
                code = ExitCode.Failure;
            }
            else if (await api.ExplainAsync(name, cancel) is { } report)
            {
                var state = (await api.FindStatesAsync(name, cancel)).FirstOrDefault(state => state.MachineId == report.MachineId);
                string there = state is { Activity: not Activity.Active, TroubleCode: null or TroubleCode.WaitsForRetry }
                    ? $"\nThere it is {state.ActiveState} ({state.SubState}): see {Hint.Of("journal", name)}."
                    : "";
                reports.Add(report with { Summary = report.Summary + there });
                await context.Out.WritePaintedAsync(isJson ? "" : Write(reports[^1], machines, context.OutTerminal), cancel);
            }
            else
            {
                await context.Error.WriteLineAsync("This fleetd gives no reasons: it is not coreutil's. Ask one that is, or use --driver=etcd.".AsMemory(), cancel);
                return ExitCode.Failure;
            }
        }

        await context.Out.WriteAsync(isJson ? OutputOption.Format(WriteJson) : "");
        return code;

        void WriteJson(Utf8JsonWriter json)
        {
            json.WriteStartArray();
            reports.ForEach(report => FleetJson.WriteReport(json, report));
            json.WriteEndArray();
        }
    }

    /// <summary>Returns a hint for a unit that should run but has no machine.</summary>
    public static string Pointer(UnitEntry? unit) =>
        unit is null or { DesiredState: "inactive" } ? "" : $" See {Hint.Of("why", unit.Name)}.";

    private static string Write(PlacementReport report, IReadOnlyCollection<MachineEntry> machines, Terminal? terminal)
    {
        string summary = $"{report.UnitName}: {report.Summary}\n{(report.Stop is null ? "" : $"{report.Stop}\n")}";
        bool hasHosts = terminal is not null && machines.Any(machine => machine.Name.Length > 0);
        string[] sizes = report.Machines.Any(machine => machine.Use is not null) ? ["RESERVED", "MEMORYMAX", "CPUQUOTA"] : [];
        string[][] rows =
        [
            ["MACHINE", .. hasHosts ? (string[])["HOST"] : [], "UNITS", .. sizes, "REASON"],
            .. report.Machines.Select(machine => (string[])
            [
                MachineLegend.Of(machine.MachineId, machines, isFull: false),
                .. hasHosts ? (string[])[MachineLegend.HostOf(machine.MachineId, machines)] : [],
                machine.Units.ToString(System.Globalization.CultureInfo.InvariantCulture),
                .. machine.Use is { } use ? Numbers(use) : [],
                machine.Obstacle ?? (machine.MachineId == report.MachineId ? "it is here" : "fits"),
            ]),
        ];
        return terminal is null
            ? summary + ColumnWriter.Format(rows)
            : terminal.Wrap(PlainWriter.Clean(summary)) + terminal.Table(rows, hasHeading: true);
    }

    private static string[] Numbers(MachineUse use) =>
    [
        $"{Resources.Size(use.Units.Reserved)}/{Resources.Size(use.Memory)}",
        $"{Resources.Size(use.Units.Memory)}/{Resources.Size(use.Memory)}",
        $"{use.Units.Cpus * 100:0}%/{use.Cpus * 100}%",
    ];
}
