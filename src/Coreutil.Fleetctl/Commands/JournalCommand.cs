using System.Collections.Immutable;
using System.CommandLine;
using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Shells;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Fleetctl.Commands;

/// <summary>
/// Prints the last lines of a unit's journal. They come from the fleetd of the unit's machine. If it does not support this, the command uses ssh like upstream
/// fleetctl.
/// </summary>
internal static class JournalCommand
{
    private const string ShortOutput = "short";

    internal sealed record Request(
        IReadOnlyList<string> Units, int Lines = 10, bool IsFollowing = false, string Output = ShortOutput, bool IsSudo = false, string? Machine = null)
    {
        public AppUnits? App { get; init; }
    }

    public static Command Create(FleetctlSession session)
    {
        var units = new Argument<string[]>("UNIT") { Arity = ArgumentArity.ZeroOrMore };
        var lines = new Option<int>("--lines", "-n") { Description = "Number of recent log lines to return", DefaultValueFactory = _ => 10 };
        var isFollowing = new Option<bool>("--follow", "-f") { Description = "Continuously print new entries as they are appended to the journal." };
        var output = new Option<string>("--output") { Description = "Output mode. This will be passed unaltered to journalctl on the remote host.", DefaultValueFactory = _ => ShortOutput };
        var sudo = new Option<bool>("--sudo") { Description = "Execute journal command with sudo" };
        var port = new SshPortOption("Connect to remote hosts over SSH using this TCP port");
        var machine = new Option<string?>("--machine") { Description = "One machine of a global unit, or the one a unit has left." };
        var command = new Command("journal", "Print the journal of a unit in the cluster to stdout") { units, lines, isFollowing, output, sudo, port, machine };
        var app = new AppOption();
        app.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunConnectedAsync(
            parsed,
            async connection => await RunAsync(
                connection.Api,
                session.Context,
                new(
                    parsed.GetRequiredValue(units), parsed.GetValue(lines), parsed.GetValue(isFollowing), parsed.GetRequiredValue(output),
                    parsed.GetValue(sudo), parsed.GetValue(machine))
                {
                    App = await app.FindAsync(connection.Api, parsed, cancel),
                },
                new MachineCommands(connection, session.Context, port.Read(parsed)).RunAsync,
                cancel),
            message => $"Error retrieving journal: {message}",
            cancel));
        return command;
    }

    internal static async Task<int> RunAsync(
        IFleetApi api, AppletContext context, Request request, Func<string, ImmutableArray<string>, CancellationToken, Task<int>> runOn, CancellationToken cancel)
    {
        if (request.Units.Count != 1)
        {
            await context.Error.WriteLineAsync("One unit file must be provided.".AsMemory(), cancel);
            return ExitCode.Failure;
        }

        string name = request.App?.ResolveOne(request.Units[0]) ?? await UnitPatterns.ExpandOneAsync(api, request.Units[0], cancel);
        var unit = await api.FindUnitAsync(name, cancel);
        var asked = await MachineFilter.ReadAsync(api, request.Machine, cancel);
        var machines = unit is null ? [] : await MachineCommands.FindAsync(api, unit, asked, cancel);
        if (machines.IsEmpty && (unit is null || request.Machine is not null)
            && await FindLeftMachineAsync(api, name, asked, cancel) is { } left)
        {
            // The unit was destroyed, or has moved away from the named machine. Its output is still there.
            return await ShowAsync(api, context, name, left, request, runOn, cancel);
        }

        bool isGlobal = unit is not null && UnitWaiter.IsGlobal(unit);
        string? refusal = unit switch
        {
            null => $"Unit {name} does not exist.",
            _ when machines.IsEmpty && asked.Unknown is { } unknown => $"Error retrieving journal: {unknown}",
            _ when machines.IsEmpty || (!isGlobal && unit.CurrentState is null or "inactive") =>
                $"Unit {name} does not appear to be running.{WhyCommand.Pointer(unit)}",
            _ when machines.Length > 1 && request.IsFollowing => $"Unit {name} runs on {machines.Length} machines: name one with --machine to follow its journal there.",
            _ => null,
        };
        if (refusal is not null)
        {
            await context.Error.WriteLineAsync(refusal.AsMemory(), cancel);
            return ExitCode.Failure;
        }

        foreach (string machine in machines)
        {
            if (isGlobal)
            {
                await context.Out.WriteLineAsync(MachineCommands.Heading(machine, await api.ListMachinesAsync(cancel)).AsMemory(), cancel);
            }

            int code = await ShowAsync(api, context, name, machine, request, runOn, cancel);
            if (code != 0)
            {
                return code;
            }
        }

        return ExitCode.Success;
    }

    private static async Task<string?> FindLeftMachineAsync(IFleetApi api, string name, MachineFilter asked, CancellationToken cancel)
    {
        if (await api.FindDepartureAsync(name, cancel) is { } departure && asked.Selects(departure.MachineId))
        {
            return departure.MachineId;
        }

        var all = asked.Text.Length > 0 ? await api.ListFormerMachinesAsync(cancel) : [];
        return all.LastOrDefault(former => former.Unit == name && asked.Selects(former.Machine))?.Machine;
    }

    private static async Task<int> ShowAsync(
        IFleetApi api, AppletContext context, string name, string machine, Request request,
        Func<string, ImmutableArray<string>, CancellationToken, Task<int>> runOn, CancellationToken cancel)
    {
        // All other formats need journalctl.
        if (request.Output == ShortOutput && await api.OpenJournalAsync(name, machine, new(request.Lines, request.IsFollowing), cancel) is { } journal)
        {
            await foreach (string line in journal.WithCancellation(cancel))
            {
                await context.Out.WriteLineAsync(line.AsMemory(), cancel);
            }

            return ExitCode.Success;
        }

        string[] sudo = request.IsSudo ? ["sudo"] : [];
        string[] follow = request.IsFollowing ? ["-f"] : [];
        return await runOn(
            machine,
            [.. sudo, "journalctl", "--unit", name, "--no-pager", "-n", request.Lines.ToString(CultureInfo.InvariantCulture), "--output", request.Output, .. follow],
            cancel);
    }
}
