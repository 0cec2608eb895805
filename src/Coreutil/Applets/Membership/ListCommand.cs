using System.CommandLine;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Removal;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Requests;
using Coreutil.Fleetctl.Lists;

namespace Coreutil.Applets.Membership;

/// <summary>Lists the machines with their roles, and says whether the cluster accepts only their keys.</summary>
internal static class ListCommand
{
    private const int IdLength = 8;

    public static Command Create(AppletContext context, string applet, Func<ParseResult, ClusterPlace> findPlace)
    {
        var versions = new Option<bool>("--versions") { Description = "show each machine's version of coreutil also in a pipe" };
        var command = new Command("list", "list the members, the workers and the removed machines") { versions };
        var output = new OutputOption();
        output.AddTo(command);
        command.SetAction((parsed, cancel) => ClusterCommand.TryAsync(
            context, applet, () => RunAsync(context, findPlace(parsed), parsed.GetValue(versions), output.IsJson(parsed), cancel), cancel));
        return command;
    }

    private static async Task RunAsync(AppletContext context, ClusterPlace place, bool wantsVersions, bool isJson, CancellationToken cancel)
    {
        using var store = new ClusterStore(place.Files, place.StoreSocket, context.Time);
        var facts = await ClusterFacts.ReadAsync(store, place.Applet, cancel);
        ListedMachine[] machines = [.. facts.Machines.OrderBy(RoleOf).ThenBy(machine => machine.Label, StringComparer.Ordinal)];
        context.Out.Write(isJson ? JsonOf(machines) : TableOf(machines, context, wantsVersions));
        foreach (var machine in machines.Where(machine => machine.Running is { HasLostAddress: true }))
        {
            context.Error.WriteLine(
                $"{place.Applet}: warning: {machine.Label} no longer has its address: run 'coreutil {place.Applet} --address NEW' there");
        }

        string[] unregistered = [.. machines.Where(one => one is { Member: not null, Host: null }).Select(one => one.Known.Address)];
        if (!facts.Roster.IsClosed && unregistered.Length > 0)
        {
            string advice = Unregistered.Advise(unregistered, place.Applet);
            context.Error.WriteLine($"{place.Applet}: warning: each certificate of the cluster's CA still counts: {advice}");
        }
    }

    private static string TableOf(ListedMachine[] machines, AppletContext context, bool wantsVersions)
    {
        string[][] rows = [["MACHINE", "ADDRESS", "NAME", "ROLE", "STATE", "KEY"], .. machines.Select(RowOf)];

        // A pipe gets the column only on request, because scripts take KEY for the last one.
        if (wantsVersions || context.OutTerminal is not null)
        {
            var versions = machines.Select(machine => VersionOf(machine.Running) ?? "-");
            rows = [.. rows.Zip(versions.Prepend("VERSION"), string[] (row, version) => [.. row, version])];
        }

        return context.OutTerminal?.Table(rows, hasHeading: true) ?? ColumnWriter.Format(rows);
    }

    private static string JsonOf(ListedMachine[] machines) => JsonOutput.OfList(machines, (json, machine) =>
    {
        json.WriteString("id", machine.Id);
        json.WriteString("address", machine.Known.Address);
        json.WriteString("name", machine.Known.Name);
        json.WriteString("role", RoleOf(machine));
        json.WriteString("state", StateOf(machine));
        json.WriteString("key", KeyOf(machine));
        json.WriteString("version", VersionOf(machine.Running));
    });

    private static string[] RowOf(ListedMachine machine) =>
    [
        $"{machine.Id[..Math.Min(IdLength, machine.Id.Length)]}...",
        OrDash(machine.Known.Address),
        OrDash(machine.Known.Name),
        RoleOf(machine),
        StateOf(machine),
        KeyOf(machine),
    ];

    private static string KeyOf(ListedMachine machine) =>
        machine.Host switch { null => "none", { IsRemoved: true } => "revoked", _ => "registered" };

    /// <summary>Only a running fleetd tells the version, because an absent machine may have got another one since.</summary>
    private static string? VersionOf(MachineState? registered) => registered?.CoreutilVersion is { Length: > 0 } version ? version : null;

    private static string OrDash(string text) => text.Length > 0 ? text : "-";

    private static string RoleOf(ListedMachine machine) => machine switch
    {
        { Host.IsWorker: true } => "worker",
        { Host: null, Member: null } => "other",
        _ => "member",
    };

    private static string StateOf(ListedMachine machine) => machine switch
    {
        { Host.State: HostState.Removed } => "removed",
        { Host.State: HostState.Leaving } => "leaving",
        { Known.Presence: Presence.Lost } => "lost",
        { Known.Presence: Presence.Away } => "away",
        { Running.HasLostAddress: true } => "address-lost",
        { Member.Report.IsHealthy: false } => "unhealthy",
        _ => "up",
    };
}
