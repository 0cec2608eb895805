using System.Collections.Immutable;
using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units;

namespace Coreutil.Fleetctl.Commands;

/// <summary>
/// Lists the states of units on their machines. Units on a lost machine have the state <c>lost</c>, because their real state is unknown. Units without a
/// machine have the state <c>pending</c>. Both are listed only with --all. Without it, a line shows their number.
/// </summary>
internal static class ListUnitsCommand
{
    private const string Lost = "lost";
    private const string Pending = "pending";

    public static Command Create(FleetctlSession session) => ListCommand.CreateOfUnits(
        session,
        "list-units",
        "List the current state of units in the cluster",
        "unit,machine,active,sub",
        "reason",
        message => $"Error retrieving list of units from repository: {message}",
        RunAsync);

    internal static async Task<int> RunAsync(IFleetApi api, AppletContext context, ListCommand.Request request, CancellationToken cancel)
    {
        // Read the states first. If a machine vanishes between the two requests, its states disappear too.
        var states = await api.ListStatesAsync(cancel);
        var machines = await api.ListMachinesAsync(cancel);
        var reported = await api.FindAbsencesAsync(cancel);
        var absences = reported ?? new([], []);
        var known = machines.AddRange(absences.Machines.Select(MachineLegend.EntryOf));

        // The states of a forgotten machine stay in the registry for a while. Upstream fleetd does not tell which machines are lost.
        var ids = known.Select(machine => machine.Id).ToHashSet(StringComparer.Ordinal);
        var rows = Rows([.. states.Where(state => reported is null || ids.Contains(state.MachineId))], machines, absences)
            .RemoveAll(row => request.App?.Contains(row.State.Name) == false);
        string hidden = request.IsAll ? "" : Count(await WithoutReplacedAsync(api, rows, cancel));
        if (hidden.Length > 0)
        {
            await context.Error.WriteLineAsync($"{hidden}: see 'fleetctl list-units --all'".AsMemory(), cancel);
        }

        request = request with { TerminalColumns = [("host", "machine")] };
        return await ListCommand.PrintAsync(context, request, Columns(known, request.IsFull), rows.Where(row => request.IsAll || row.Reason.Length == 0), cancel, JsonValues());
    }

    /// <summary>Returns all units, sorted by name. Units that do not run on a live machine have a reason.</summary>
    internal static ImmutableArray<Row> Rows(ImmutableArray<UnitStateEntry> states, ImmutableArray<MachineEntry> machines, AbsenceReport absences)
    {
        var alive = machines.Select(machine => machine.Id).ToHashSet(StringComparer.Ordinal);
        var sights = absences.Machines.ToDictionary(machine => machine.Id, machine => machine.LastSeen, StringComparer.Ordinal);
        return
        [
            .. states.Select(state => alive.Contains(state.MachineId) ? new Row(state, "") : LostRow(state))
                .Concat(absences.Units.Select(unit => new Row(new(unit.Name, "", "", "", Pending, ""), unit.Reason)))
                .OrderBy(row => row.State.Name, StringComparer.Ordinal)
                .ThenBy(row => row.State.MachineId, StringComparer.Ordinal),
        ];

        Row LostRow(UnitStateEntry state)
        {
            string lastSeen = ListCommand.TimeText(sights.GetValueOrDefault(state.MachineId));
            return new(state with { ActiveState = Lost, SubState = "" }, $"the machine does not answer, last seen {lastSeen}");
        }
    }

    internal static Dictionary<string, Func<Row, string>> Columns(IReadOnlyCollection<MachineEntry> machines, bool isFull) => new()
    {
        ["unit"] = row => row.State.Name,
        ["machine"] = row => ListCommand.OrDash(MachineLegend.Of(row.State.MachineId, machines, isFull)),
        ["load"] = row => ListCommand.OrDash(row.State.LoadState),
        ["active"] = row => ListCommand.OrDash(row.State.ActiveState),
        ["sub"] = row => ListCommand.OrDash(row.State.SubState),
        ["restarts"] = row => row.State.Restarts.ToString(CultureInfo.InvariantCulture),
        ["container"] = row => ListCommand.OrDash(row.State.Container?.ToString()),
        ["health"] = row => !row.State.Activity.IsUp() ? "-" : row.State.Trouble ?? "healthy",
        ["hash"] = row => ListCommand.OrDash(isFull || row.State.Hash.Length <= 7 ? row.State.Hash : row.State.Hash[..7]),
        ["reason"] = row => ListCommand.OrDash(row.Reason.ReplaceLineEndings(" ")),
        ["host"] = row => MachineLegend.HostOf(row.State.MachineId, machines),
    };

    private static Dictionary<string, Func<Row, JsonNode?>> JsonValues() => new()
    {
        ["machine"] = row => ListCommand.OrNull(row.State.MachineId),
        ["restarts"] = row => row.State.Restarts,
        ["reason"] = row => ListCommand.OrNull(row.Reason),
    };

    /// <summary>Drops the units that have failed over. No other machine replaces the lost copy of a global unit.</summary>
    private static async Task<ImmutableArray<Row>> WithoutReplacedAsync(IFleetApi api, ImmutableArray<Row> rows, CancellationToken cancel)
    {
        if (!rows.Any(row => row.State.ActiveState == Lost))
        {
            return rows;
        }

        var shown = rows.Where(row => row.Reason.Length == 0).Select(row => (row.State.Name, row.State.MachineId)).ToHashSet();
        var units = await api.ListUnitsAsync(cancel);
        var present = units.Where(unit => shown.Contains((unit.Name, unit.MachineId ?? ""))).Select(unit => unit.Name).ToHashSet();
        return rows.RemoveAll(row => row.State.ActiveState == Lost && present.Contains(row.State.Name));
    }

    /// <summary>Formats the numbers: <c>1 unit is lost, 2 units are pending</c>.</summary>
    private static string Count(ImmutableArray<Row> rows) => string.Join(
        ", ",
        ((string[])[Lost, Pending])
            .Select(state => (State: state, Number: rows.Count(row => row.Reason.Length > 0 && row.State.ActiveState == state)))
            .Where(count => count.Number > 0)
            .Select(count => string.Create(CultureInfo.InvariantCulture, $"{count.Number} {(count.Number == 1 ? "unit is" : "units are")} {count.State}")));

    /// <param name="State">The state that the unit's machine reports.</param>
    /// <param name="Reason">Why the unit does not run. Empty if its machine answers.</param>
    internal sealed record Row(UnitStateEntry State, string Reason);
}
