using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Shells;
using Coreutil.Fleetctl.Ssh;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>
/// Prints the output of systemctl status for each unit. It comes from the fleetd of the unit's machine. If it does not support this, the command uses ssh like
/// upstream fleetctl. The first non-zero exit code ends the command. A global unit is shown on all its machines, even after a non-zero exit code. Upstream
/// fleetctl prints nothing for global units and exits with 0.
/// </summary>
internal static class StatusCommand
{
    internal sealed record Request(IReadOnlyList<string> Units, string? Machine);

    public static Command Create(FleetctlSession session)
    {
        var units = new Argument<string[]>("UNIT...") { Arity = ArgumentArity.ZeroOrMore };
        var port = new SshPortOption();
        var machine = new Option<string?>("--machine") { Description = "For a global unit or --failover: only on this machine." };

        // For an unknown flag, fleet 1.0 prints its help and exits with 0. Scripts, such as fleet's own tests, use this flag, so accept it.
        var noBlock = new Option<bool>("--no-block");
        var command = new Command("status", "Output the status of one or more units in the cluster") { units, port, machine, noBlock };
        var app = new AppOption();
        app.AddTo(command);
        var overview = new StatusOverview(app);
        overview.AddTo(command);
        command.SetAction((parsed, cancel) => parsed.GetRequiredValue(units).Length == 0 || overview.HasOptions(parsed)
            ? overview.RunAsync(session, parsed, hasUnits: parsed.GetRequiredValue(units).Length > 0, parsed.GetValue(machine), cancel)
            : RunUnitsAsync(parsed, cancel));
        return command;

        Task<int> RunUnitsAsync(ParseResult parsed, CancellationToken cancel) => session.RunConnectedAsync(
            parsed,
            async connection => await RunAsync(
                connection.Api,
                session.Context,
                new(await app.SelectAsync(connection.Api, parsed, parsed.GetRequiredValue(units), cancel), parsed.GetValue(machine)),
                new MachineCommands(connection, session.Context, port.Read(parsed)).RunAsync,
                cancel),
            message => $"Error retrieving unit status: {message}",
            cancel);
    }

    internal static async Task<int> RunAsync(
        IFleetApi api, AppletContext context, Request request, Func<string, ImmutableArray<string>, CancellationToken, Task<int>> runOn, CancellationToken cancel)
    {
        bool isFirst = true;
        var asked = await MachineFilter.ReadAsync(api, request.Machine, cancel);
        foreach (string name in (await UnitPatterns.ExpandAsync(api, request.Units, cancel)).Select(UnitName.Mangle))
        {
            var unit = await api.FindUnitAsync(name, cancel);
            var machines = unit is null ? [] : await MachineCommands.FindAsync(api, unit, asked, cancel);
            if (unit is not null && machines.IsEmpty && asked.Unknown is { } unknown)
            {
                await context.Error.WriteLineAsync($"Error retrieving unit status: {unknown}".AsMemory(), cancel);
                return ExitCode.Failure;
            }

            if (unit is null || machines.IsEmpty || (!UnitWaiter.IsGlobal(unit) && unit.CurrentState is null or "inactive"))
            {
                string why = unit is null ? "does not exist" : "does not appear to be loaded";
                await context.Error.WriteLineAsync($"Unit {name} {why}.{WhyCommand.Pointer(unit)}".AsMemory(), cancel);
                return ExitCode.Failure;
            }

            foreach (string machine in machines)
            {
                if (!isFirst)
                {
                    context.Out.WriteLine();
                }

                isFirst = false;
                if (UnitWaiter.IsGlobal(unit))
                {
                    await context.Out.WriteLineAsync(MachineCommands.Heading(machine, await api.ListMachinesAsync(cancel)).AsMemory(), cancel);
                }

                int code = await ShowAsync(api, context, name, machine, runOn, cancel);
                if (code != 0 && !UnitWaiter.IsGlobal(unit))
                {
                    return code;
                }
            }
        }

        return ExitCode.Success;
    }

    private static async Task<int> ShowAsync(
        IFleetApi api, AppletContext context, string name, string machine, Func<string, ImmutableArray<string>, CancellationToken, Task<int>> runOn, CancellationToken cancel)
    {
        if (await api.ReadStatusAsync(name, machine, cancel) is not var (text, code))
        {
            return await runOn(machine, ["systemctl", "status", "-l", name], cancel);
        }

        await context.Out.WritePaintedAsync(context.OutTerminal?.Report(PlainWriter.Clean(text)) ?? text, cancel);
        return code;
    }
}
