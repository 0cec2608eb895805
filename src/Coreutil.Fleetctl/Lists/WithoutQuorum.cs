using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleetctl.Selection;

namespace Coreutil.Fleetctl.Lists;

/// <summary>Lets <c>status</c>, <c>logs</c> and <c>exec</c> use what one machine knows while its fleetd cannot use etcd.</summary>
/// <param name="refusal">fleetd's response to the usual request. Scripts know its text, so each failure here keeps it.</param>
internal sealed class WithoutQuorum(LocalView view, FleetApiException refusal)
{
    public string MachineId => view.Machine;

    public string Notice => $"fleetd {(HasQuorum ? "is not ready" : "cannot use etcd")}, so only the units on {view.Name} can be reached.";

    private bool HasQuorum => new Quorum(RegistrySnapshot.Empty, view.Etcd).Holds;

    /// <exception cref="FleetApiException">The fleetd tells nothing without etcd.</exception>
    public static async Task<WithoutQuorum> ReadAsync(IFleetApi api, FleetApiException refusal, CancellationToken cancel)
    {
        var view = api is IAlertsApi fleetd ? await fleetd.ReadLocalAsync(cancel) : null;
        return new(view ?? throw refusal, refusal);
    }

    /// <summary>Without etcd, it prints the members and the local units, and then fails.</summary>
    public static async Task<ClusterOverview?> ReadOverviewAsync(IFleetApi api, AppletContext context, CancellationToken cancel)
    {
        try
        {
            return await api.ReadOverviewAsync(cancel);
        }
        catch (FleetApiException failure) when (failure.IsUnavailable)
        {
            var local = await ReadAsync(api, failure, cancel);
            context.Out.Write(local.Describe());
            string remedy = local.HasQuorum
                ? "etcd has its quorum, so try again in a minute, or see the log of fleetd"
                : "Bring back a majority of etcd's members";
            throw local.Fail($"{remedy}. Until then, 'fleetctl logs' and 'exec' work for the units above.");
        }
    }

    /// <summary>Returns the local units that a word means.</summary>
    /// <param name="app">Only the registry knows the units of an application, so the prefix of their names stands for it.</param>
    /// <param name="machine">The text of <c>--machine</c>.</param>
    /// <exception cref="FleetApiException">There is none.</exception>
    public LocalUnitRow[] Select(string word, string? app, string? machine)
    {
        bool isHere = machine is null || machine == view.Name || view.Machine.StartsWith(machine, StringComparison.Ordinal);
        var ofApp = view.Units.Where(unit => app is null || unit.Name.StartsWith($"{app}-", StringComparison.Ordinal));
        LocalUnitRow[] found = [.. ofApp.Where(unit => isHere && UnitPatterns.Means(word, unit.Name, app))];
        const string Advice = "'fleetctl status' lists them. For another unit, name only its machine with --tunnel.";
        return found is [] ? throw Fail($"{Notice} {Advice}") : found;
    }

    public FleetApiException Fail(string advice) => new(refusal.Message, refusal) { Advice = advice };

    private static string Table(string[] heading, IEnumerable<string[]> rows)
    {
        string[][] lines = [heading, .. rows.Select(row => Array.ConvertAll(row, cell => ListCommand.OrDash(PlainText.Of(cell))))];
        return lines.Length == 1 ? "" : $"\n{ColumnWriter.Format(lines)}";
    }

    private string Describe()
    {
        string[] missing = [.. view.Etcd.Members.Where(member => member.IsSilent).Select(member => $"{member.Name} ({member.Address})")];
        var members = view.Etcd.Members.Select(member => (string[])[member.Id, member.Name, member.Address, member.State, member.Detail]);
        var units = view.Units.Select(unit => (string[])[unit.Name, view.Name, unit.ActiveState, unit.SubState]);
        return $"{Notice}\netcd: {PlainText.Of(view.Etcd.Summary)}\n"
            + (missing is [] ? "" : $"Missing members: {PlainText.Of(string.Join(", ", missing))}\n")
            + Table(["MEMBER", "NAME", "ADDRESS", "STATE", "DETAIL"], members)
            + Table(["UNIT", "MACHINE", "ACTIVE", "SUB"], units);
    }
}
