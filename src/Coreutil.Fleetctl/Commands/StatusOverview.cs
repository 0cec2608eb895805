using System.CommandLine;
using System.Text.Json;
using System.Text.RegularExpressions;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Implements <c>status</c> without a unit. It is an addition of coreutil. The text has a limited length in any cluster, and JSON is complete.</summary>
internal sealed partial class StatusOverview(AppOption app)
{
    private const int LongestTable = 10;
    private readonly OutputOption _output = new();
    private readonly Option<bool> _isFailover = new("--failover") { Description = "Show what the loss of each machine would take down" };
    private readonly Option<bool> _isWatching = new("--watch", "-w") { Description = "Without a unit: print the overview again whenever it changes" };

    public void AddTo(Command command)
    {
        command.Add(_isWatching);
        command.Add(_isFailover);
        _output.AddTo(command);
    }

    public bool HasOptions(ParseResult parsed) => parsed.GetValue(_isWatching) || parsed.GetValue(_isFailover) || _output.IsJson(parsed);

    public async Task<int> RunAsync(FleetctlSession session, ParseResult parsed, bool hasUnits, string? machine, CancellationToken cancel)
    {
        bool isFailover = parsed.GetValue(_isFailover);
        if (hasUnits || (machine is not null && !isFailover))
        {
            string misuse = isFailover ? "--failover takes no unit." : "--watch and -o json take no unit, and --machine needs one.";
            await session.Context.Error.WriteLineAsync(misuse.AsMemory(), cancel);
            return ExitCode.Usage;
        }

        bool isJson = _output.IsJson(parsed);
        return await session.RunAsync(
            parsed,
            api => parsed.GetValue(_isWatching)
                ? ListWatch.RunAsync(session.Context, isJson, (context, limit) => ShowAsync(api, context, limit), cancel)
                : ShowAsync(api, session.Context, cancel),
            message => $"Error retrieving the overview: {message}",
            cancel);

        async Task<int> ShowAsync(IFleetApi api, AppletContext context, CancellationToken stop)
        {
            var only = await app.FindAsync(api, parsed, stop);
            return isFailover
                ? await new StatusFailover(api, context, only).PrintAsync(machine, isJson, stop)
                : await PrintAsync(api, context, isJson, stop, only);
        }
    }

    internal static async Task<int> PrintAsync(
        IFleetApi api, AppletContext context, bool isJson, CancellationToken cancel, AppUnits? only = null)
    {
        var reading = isJson ? api.ReadOverviewAsync(cancel) : WithoutQuorum.ReadOverviewAsync(api, context, cancel);
        if (await reading is not { } overview)
        {
            await context.Error.WriteLineAsync("This fleetd gives no overview: it is not coreutil's. Ask one that is, or use --driver=etcd.".AsMemory(), cancel);
            return ExitCode.Failure;
        }

        if (only is not null)
        {
            var last = (await api.Operations.ListDeploymentsAsync(cancel)).LastOrDefault(one => one.Plan.App == only.Name);
            overview = overview with
            {
                Units = overview.Units.RemoveAll(unit => !only.Contains(unit.Name)),
                Events = overview.Events.RemoveAll(happened => !only.Contains(happened.Unit)),
                Routes = overview.Routes?.Where(route => only.Contains(route.Service)).ToList(),
                Deployment = last?.Summary ?? "",
                OtherDeployments = [],
                Maintenance = Array.FindAll(overview.Maintenance, closed => closed.App == only.Name),
                WaitingCommands = overview.WaitingCommands?.Where(command => command.App == only.Name).ToList(),
            };
        }

        if (overview.Reboot?.StartsWith("running", StringComparison.Ordinal) == true
            && await api.Operations.ReadAsync(Operation.LastReboot, cancel) is { Waiting: { } waiting })
        {
            overview = overview with { Reboot = $"{overview.Reboot}: {waiting}" };
        }

        string text = isJson
            ? OutputOption.Format(json => JsonSerializer.Serialize(json, overview, OverviewJson.Default.ClusterOverview))
            : Write(overview, context.OutTerminal, context.Time.GetUtcNow(), hasAllUnits: only is not null);
        await context.Out.WritePaintedAsync(text, cancel);
        return ExitCode.Success;
    }

    private static string Write(ClusterOverview overview, Terminal? terminal, DateTimeOffset now, bool hasAllUnits)
    {
        var etcd = overview.Etcd ?? EtcdHealth.Unknown("this fleetd has not reported it: ask another one, or use --driver=etcd");
        var members = etcd.Members.Where(member => member.Detail.Length > 0)
            .Select(member => (string[])[member.Id, member.Name, member.Address, member.State, member.Detail]);
        var counts = overview.Counts.Where(count => count.Value > 0 || count.Key is "wanted" or UnitRow.Running or UnitRow.Pending or UnitRow.Restarting);
        bool hasHosts = terminal is not null && overview.Machines.Any(machine => machine.Name.Length > 0);
        var names = hasHosts ? UniqueNames(overview) : [];
        var machines = overview.Machines.OrderBy(machine => machine.State == MachineRow.Up).ThenBy(machine => machine.Running >= machine.Wanted).Select(machine => (string[])
        [
            machine.Id, machine.Ip, .. hasHosts ? (string[])[machine.Name] : [],
            machine.State, $"{machine.Running}/{machine.Wanted}", LastSeenOf(machine),
        ]);
        var replicated = overview.Units.Where(unit => unit.State == UnitRow.Standby).Select(unit => Instance.ServiceOf(unit.Name))
            .ToHashSet();
        var units = overview.Units
            .Where(unit => hasAllUnits || replicated.Contains(Instance.ServiceOf(unit.Name))
                || unit is not ({ State: UnitRow.Running, Restarts: 0 } or { State: UnitRow.Stopped }))
            .OrderBy(unit => unit.State is UnitRow.Running or UnitRow.Standby or UnitRow.Inactive or UnitRow.Skipped or UnitRow.Stopped)
            .ThenBy(unit => unit.State is not (UnitRow.Failed or UnitRow.Lost))
            .Select(unit => (string[])[unit.Name, NameOf(unit.Machine), unit.State, $"{unit.Restarts}", DetailOf(unit)]);
        var events = overview.Events.Take(LongestTable).Reverse().Select(happened => (string[])
        [
            ListCommand.TimeText(happened.Time), happened.Unit, NameOf(happened.Machine),
            happened.By.Length > 0 ? $"{happened.Text} by {happened.By}" : happened.Text,
        ]);
        return $"Machines: {CountMachines(overview)}\nUnits: {string.Join(", ", counts.Select(count => $"{count.Value} {count.Key}"))}\n"
            + (overview.Deployment is { Length: > 0 } last ? $"Last deployment: {Cell(last)}\n" : "")
            + string.Concat(overview.OtherDeployments.Select(other => $"Earlier deployment: {Cell(other)}\n"))
            + WaitingCommandsOf(overview)
            + MaintenanceOf(overview)
            + string.Concat((overview.HaltedDrains ?? []).Select(drain => Cell($"Halted drain of {drain.Machine}: {drain.Reason}") + "\n"))
            + (overview.Reboot is { } reboot ? $"Reboot: {Cell(reboot)}\n" : "")
            + $"etcd: {PlainText.Of(etcd.Summary)}\n"
            + AlertsOf(overview)
            + WarningsOf(overview)
            + Table(["MEMBER", "NAME", "ADDRESS", "STATE", "DETAIL"], [.. members], terminal)
            + Table(["MACHINE", "IP", .. hasHosts ? (string[])["HOST"] : [], "STATE", "RUNNING", "LASTSEEN"], [.. machines], terminal)
            + Table(["UNIT", "MACHINE", "STATE", "RESTARTS", "DETAIL"], [.. units], terminal)
            + RouteTables(overview, terminal, now)
            + Table(["TIME", "UNIT", "MACHINE", "EVENT"], [.. events], terminal);

        string NameOf(string id) => names.GetValueOrDefault(id, id);
    }

    private static string WaitingCommandsOf(ClusterOverview overview)
    {
        var waiting = overview.WaitingCommands ?? [];
        var lines = waiting.Take(LongestTable).Select(command => $"Waiting: {Cell(command.ToString())}\n");
        return string.Concat(lines) + DescribeRest(waiting.Count);
    }

    private static string MaintenanceOf(ClusterOverview overview)
    {
        var lines =
            from closed in overview.Maintenance.Take(LongestTable)
            let since = ListCommand.TimeText(closed.Since)
            let open = MaintenanceText.HintToOpen(closed.App)
            select PlainText.Of($"Maintenance: {closed.App} is closed since {since}, until {open}") + "\n";
        return string.Concat(lines) + DescribeRest(overview.Maintenance.Length);
    }

    private static string AlertsOf(ClusterOverview overview)
    {
        var alerts = overview.Alerts ?? [];
        return string.Concat(alerts.Take(LongestTable).Select(AlertsCommand.Describe)) + DescribeRest(alerts.Count);
    }

    /// <summary>Gives the warnings lines of their own, because a table would cut off the command at their end.</summary>
    private static string WarningsOf(ClusterOverview overview)
    {
        var warned = overview.Units.Where(unit => unit.Warning.Length > 0).DistinctBy(unit => unit.Name).ToList();
        var lines = warned.Take(LongestTable).Select(unit => PlainText.Of($"Warning: {unit.Name} {unit.Warning}") + "\n");
        return string.Concat(lines) + DescribeRest(warned.Count);
    }

    private static string DescribeRest(int rows) =>
        rows > LongestTable ? $"and {rows - LongestTable} more: see 'fleetctl status -o json'\n" : "";

    private static string RouteTables(ClusterOverview overview, Terminal? terminal, DateTimeOffset now)
    {
        var ingresses = (overview.Ingresses ?? [])
            .Select(one => (string[])[one.Machine, one.Ip, $"{one.HttpPort},{one.HttpsPort}", one.Error ?? "serving"]);
        var routes = (overview.Routes ?? []).OrderBy(route => ProblemsOf(route).Length == 0).Select(route => (string[])
        [
            route.Url, route.Service, $"{route.Healthy}", route.Expires is null ? "" : ListCommand.TimeText(route.Expires),
            ProblemsOf(route),
        ]);
        return Table(["INGRESS", "IP", "PORTS", "STATE"], [.. ingresses], terminal)
            + Table(["ROUTE", "SERVICE", "HEALTHY", "EXPIRES", "DETAIL"], [.. routes], terminal);

        string ProblemsOf(RouteRow route) => string.Join("; ", RouteReport.ProblemsOf(route, overview.Ingresses ?? [], now));
    }

    /// <summary>Returns the host names by machine ID. A name that several machines share cannot stand for one of them.</summary>
    private static Dictionary<string, string> UniqueNames(ClusterOverview overview) => overview.Machines
        .GroupBy(machine => machine.Name, StringComparer.OrdinalIgnoreCase)
        .Where(same => same.Key.Length > 0 && same.Count() == 1)
        .ToDictionary(same => same.First().Id, same => same.Key, StringComparer.Ordinal);

    private static string CountMachines(ClusterOverview overview)
    {
        int lost = overview.Machines.Count(machine => machine.State == MachineRow.Lost);
        int away = overview.Machines.Count(machine => machine.State == MachineRow.Away);
        int stalled = overview.Machines.Count(machine => machine.State == MachineRow.Stalled);
        string counts = $"{overview.Machines.Length - lost - away - stalled} up, {lost} lost";
        counts += away > 0 ? $", {away} away" : "";
        return stalled > 0 ? $"{counts}, {stalled} stalled" : counts;
    }

    private static string LastSeenOf(MachineRow machine) =>
        machine.State is MachineRow.Lost or MachineRow.Away ? ListCommand.TimeText(machine.LastSeen) : "now";

    /// <summary>The reason of a pending unit has a part for each machine. One part is enough here.</summary>
    private static string DetailOf(UnitRow unit) =>
        unit.State == UnitRow.Pending ? $"{unit.Cause ?? unit.Detail.Split("; ")[0]}; see 'fleetctl why'" : unit.Detail;

    private static string Table(string[] heading, string[][] rows, Terminal? terminal)
    {
        string[][] shown = [heading, .. rows.Take(LongestTable).Select(row => row.Select(Cell).ToArray())];
        string rest = DescribeRest(rows.Length);
        return rows.Length == 0 ? "" : $"\n{terminal?.Table(shown, hasHeading: true) ?? ColumnWriter.Format(shown)}{rest}";
    }

    private static string Cell(string text) => MachineId().Replace(ListCommand.OrDash(PlainText.Of(text)), id => MachineLegend.ShortId(id.Value, isFull: false));

    [GeneratedRegex(@"(?<![\w@-])[0-9a-f]{32}(?![\w.-])")]
    private static partial Regex MachineId();
}
