using System.CommandLine;
using System.Text.Json.Nodes;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

internal static class ListUnitFilesCommand
{
    public static Command Create(FleetctlSession session) => ListCommand.CreateOfUnits(
        session,
        "list-unit-files",
        "List the units that exist in the cluster.",
        "unit,hash,dstate,state,target",
        null,
        message => $"Error retrieving list of units from repository: {message}",
        async (api, context, request, cancel) =>
        {
            if (request.Fields.Split(',').Contains("tmachine"))
            {
                await context.Error.WriteLineAsync("WARNING: The \"tmachine\" field is deprecated. Use \"target\" instead".AsMemory(), cancel);
            }

            var units = (await api.ListUnitsAsync(cancel)).Where(unit => request.Lists(unit.Name));
            var machines = await api.ListMachinesAsync(cancel);
            request = request with { TerminalColumns = [("host", "target")] };
            return await ListCommand.PrintAsync(context, request, Columns(machines, request.IsFull), units, cancel, JsonValues());
        });

    internal static Dictionary<string, Func<UnitEntry, string>> Columns(IReadOnlyCollection<MachineEntry> machines, bool isFull) => new()
    {
        ["unit"] = unit => unit.Name,
        ["hash"] = unit => Convert.ToHexStringLower(unit.File.Hash())[..(isFull ? 40 : 7)],
        ["dstate"] = unit => ListCommand.OrDash(unit.DesiredState),
        ["state"] = unit => UnitWaiter.IsGlobal(unit) ? "-" : ListCommand.OrDash(unit.CurrentState),
        ["target"] = unit => UnitWaiter.IsGlobal(unit) ? "global" : MachineOf(unit, machines, isFull),
        ["tmachine"] = unit => MachineOf(unit, machines, isFull),
        ["desc"] = unit => ListCommand.OrDash(unit.File.Values("Unit", "Description").FirstOrDefault()),
        ["global"] = unit => UnitWaiter.IsGlobal(unit) ? "true" : "false",
        ["host"] = unit => MachineLegend.HostOf(unit.MachineId, machines),
    };

    private static Dictionary<string, Func<UnitEntry, JsonNode?>> JsonValues() => new()
    {
        ["target"] = unit => ListCommand.OrNull(unit.MachineId),
        ["tmachine"] = unit => ListCommand.OrNull(unit.MachineId),
        ["global"] = unit => UnitWaiter.IsGlobal(unit),
    };

    private static string MachineOf(UnitEntry unit, IReadOnlyCollection<MachineEntry> machines, bool isFull) =>
        unit.MachineId is { Length: > 0 } id ? MachineLegend.Of(id, machines, isFull) : "-";
}
