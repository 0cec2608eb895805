using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Requests;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Opens a shell or runs a command on a machine. The machine is given directly, or by a unit that runs on it.</summary>
internal static class SshCommand
{
    internal sealed record Request(string? Machine, string? Unit, IReadOnlyList<string> Words, int? Port, bool IsForwardingAgent)
    {
        public AppUnits? App { get; init; }
    }

    public static Command Create(FleetctlSession session)
    {
        var words = new Argument<string[]>("MACHINE|UNIT [COMMAND]") { Arity = ArgumentArity.ZeroOrMore };
        var machine = new Option<string?>("--machine", "-m") { Description = "Open SSH connection to a specific machine." };
        var unit = new Option<string?>("--unit", "-u") { Description = "Open SSH connection to machine running provided unit." };
        var forward = new Option<bool>("--forward-agent", "-A") { Description = "Forward local ssh-agent to target machine." };
        var port = new SshPortOption();
        var command = new Command("ssh", "Open interactive shell on a machine in the cluster") { words, machine, unit, forward, port };
        var app = new AppOption();
        app.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunConnectedAsync(
            parsed,
            async connection => await RunAsync(
                connection,
                session.Context,
                new(
                    parsed.GetValue(machine),
                    parsed.GetValue(unit),
                    parsed.GetRequiredValue(words),
                    port.Read(parsed),
                    parsed.GetValue(forward))
                {
                    App = await app.FindAsync(connection.Api, parsed, cancel),
                },
                cancel),
            message => $"Unable to proceed: {message}",
            cancel));
        return command;
    }

    private static async Task<int> RunAsync(FleetctlConnection connection, AppletContext context, Request request, CancellationToken cancel)
    {
        var (address, refusal) = await FindAddressAsync(connection.Api, request, context.Error, cancel);
        if (refusal is not null)
        {
            await context.Error.WriteLineAsync(refusal.AsMemory(), cancel);
            return ExitCode.Failure;
        }

        bool hasTarget = request is { Machine: null, Unit: null };
        string command = string.Join(' ', request.Words.Skip(hasTarget ? 1 : 0).SkipWhile(word => word == "--"));
        var (host, port) = SshSettings.Split(address);
        return await connection.Ssh.RunAsync(host, port ?? request.Port, request.IsForwardingAgent, command, cancel);
    }

    internal static async Task<(string Address, string? Refusal)> FindAddressAsync(
        IFleetApi api, Request request, TextWriter warnings, CancellationToken cancel)
    {
        if (request is { Machine: not null, Unit: not null })
        {
            return ("", "Both machine and unit flags provided, please specify only one.");
        }

        if (request is { Machine: null, Unit: null, Words: [] })
        {
            return ("", "Unable to proceed: one machine or unit must be provided");
        }

        string target = request.Machine ?? request.Unit ?? request.Words[0];
        if (request is { App: { } app, Machine: null })
        {
            target = app.ResolveOne(target);
        }

        var machines = await api.ListMachinesAsync(cancel);
        var named = request.Unit is null ? MachineDirectory.Of(machines, absences: null).Find(target) : new(target, []);
        bool isById = named.Machine?.Id.StartsWith(target, StringComparison.Ordinal) == true;
        UnitEntry[] units = request.Machine is null ? await FindUnitsAsync(api, target, cancel) : [];
        if (units.Length > 1 && named.Machine is null)
        {
            return ("", $"Unable to proceed: more than one unit begins with `{target}`: {string.Join(", ", units.Select(found => found.Name))}");
        }

        var unit = units is [var only] ? only : null;
        bool isUnit = unit is not null && !UnitWaiter.IsGlobal(unit) && unit.MachineId is not null;
        if (isById && isUnit)
        {
            return ("", $"Unable to proceed: ambiguous argument, both machine and unit found for `{target}`.\nPlease use flag `-m` or `-u` to refine the search");
        }

        string? refusal = request switch
        {
            _ when named.Candidates.Length > 1 && unit is null => $"found more than one machine: {named.DescribeCandidates()}",
            { Machine: not null } when named.Machine is null => "machine does not exist",
            { Unit: not null } when unit is null => "unit does not exist",
            { Unit: not null } when UnitWaiter.IsGlobal(unit) => "global units unsupported",
            _ when named.Machine is null && unit is null => "could not find matching unit or machine",
            _ => null,
        };
        if (refusal is not null)
        {
            return ("", $"Unable to proceed: {refusal}");
        }

        // A unit wins over a host of the same name, because scripts for upstream fleetctl can only mean the unit.
        string? id = isUnit ? unit?.MachineId : named.Machine?.Id;
        if (named.Machine is { } host && host.Id != id)
        {
            await warnings.WriteLineAsync($"Using the machine of {unit?.Name}. For the host {target}, use -m.".AsMemory(), cancel);
        }

        string? address = machines.FirstOrDefault(machine => machine.Id == id)?.PrimaryIp;
        return string.IsNullOrEmpty(address) ? ("", "Could not determine address of machine.") : (address, null);
    }

    /// <summary>Returns the unit with this name, or else all units on a machine whose name begins with it.</summary>
    private static async Task<UnitEntry[]> FindUnitsAsync(IFleetApi api, string target, CancellationToken cancel) =>
        await api.FindUnitAsync(await UnitPatterns.ExpandOneAsync(api, target, cancel), cancel) is { } named
            ? [named]
            : [.. (await api.ListUnitsAsync(cancel)).Where(unit => unit.MachineId is not null && unit.Name.StartsWith(target, StringComparison.Ordinal))];
}
