using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Overview;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

internal static class ListMachinesCommand
{
    public static Command Create(FleetctlSession session) => ListCommand.Create(
        session,
        "list-machines",
        "Enumerate the current hosts in the cluster",
        "machine,ip,metadata",
        "lastseen",
        message => $"Error retrieving list of active machines from fleet API ({message})\nPossible issues:\n  etcd is unhealthy and/or lost quorum\n  connection cannot be established to any etcd servers",
        RunAsync);

    internal static async Task<int> RunAsync(IFleetApi api, AppletContext context, ListCommand.Request request, CancellationToken cancel)
    {
        var machines = await api.ListMachinesAsync(cancel);
        var absences = await api.FindAbsencesAsync(cancel) ?? new([], []);
        LostMachine[] lost = [.. absences.Machines.Where(machine => machines.All(alive => alive.Id != machine.Id))];
        var rows = machines.Select(machine => new Row(machine, "now"));
        if (request.IsAll)
        {
            rows = rows.Concat(lost.Select(machine => new Row(MachineLegend.EntryOf(machine), ListCommand.TimeText(machine.LastSeen))));
            rows = WithAway([.. rows], await api.ReadOverviewAsync(cancel)).OrderBy(row => row.Machine.Id, StringComparer.Ordinal);
        }
        else if (lost.Length > 0)
        {
            string subject = lost.Length == 1 ? "1 machine is lost" : string.Create(CultureInfo.InvariantCulture, $"{lost.Length} machines are lost");
            await context.Error.WriteLineAsync($"{subject}: see 'fleetctl list-machines --all'".AsMemory(), cancel);
        }

        rows = rows.Select(row => row with { IsDrained = absences.Drained.Contains(row.Machine.Id) });
        request = request with { TerminalColumns = [("host", "ip")] };
        return await ListCommand.PrintAsync(context, request, Columns(request.IsFull), rows, cancel, JsonValues());
    }

    internal static Dictionary<string, Func<Row, string>> Columns(bool isFull) => new()
    {
        ["machine"] = row => MachineLegend.ShortId(row.Machine.Id, isFull),
        ["ip"] = row => ListCommand.OrDash(row.Machine.PrimaryIp),
        ["metadata"] = row => ListCommand.OrDash(string.Join(',', row.Machine.Metadata.Select(pair => $"{pair.Key}={pair.Value}"))),
        ["lastseen"] = row => row.LastSeen,
        ["drained"] = row => row.IsDrained ? "yes" : "no",
        ["host"] = row => ListCommand.OrDash(row.Machine.Name),
    };

    /// <summary>The word stands in the column lastseen, so that the list keeps its columns for scripts.</summary>
    private static IEnumerable<Row> WithAway(Row[] rows, ClusterOverview? overview)
    {
        var away = (overview?.Machines ?? []).Where(machine => machine.State == MachineRow.Away).Select(machine =>
        {
            var listed = rows.FirstOrDefault(row => row.Machine.Id == machine.Id)?.Machine;
            return new Row(listed ?? MachineLegend.EntryOf(new(machine.Id, machine.Ip, machine.LastSeen, machine.Name)), MachineRow.Away);
        });
        return away.UnionBy(rows, row => row.Machine.Id, StringComparer.Ordinal);
    }

    private static Dictionary<string, Func<Row, JsonNode?>> JsonValues() => new()
    {
        ["metadata"] = row => new JsonObject(row.Machine.Metadata.Select(pair => KeyValuePair.Create(pair.Key, (JsonNode?)pair.Value))),
        ["drained"] = row => row.IsDrained,
    };

    internal sealed record Row(MachineEntry Machine, string LastSeen, bool IsDrained = false);
}
