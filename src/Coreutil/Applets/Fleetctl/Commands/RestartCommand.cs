using System.CommandLine;
using System.Globalization;
using Coreutil.Applets.Fleetctl.Ssh;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Units;

namespace Coreutil.Applets.Fleetctl.Commands;

/// <summary>
/// Restarts units one after the other. It waits for the stop of a unit before it starts it. Upstream fleetctl does not wait, so a service often continues
/// without a restart. A global unit is restarted on one machine after the other.
/// </summary>
internal static class RestartCommand
{
    internal sealed record Request(IReadOnlyList<string> Units, WaitPolicy Policy);

    /// <summary>Restarts a unit on a machine like upstream fleetctl does, and returns the exit code.</summary>
    internal delegate Task<int> RestartOn(string machineId, string unit, CancellationToken cancel);

    public static Command Create(FleetctlSession session)
    {
        var units = new Argument<string[]>("UNIT...") { Arity = ArgumentArity.ZeroOrMore };
        var attempts = new Option<int>("--block-attempts")
        {
            Description = "Wait until the units are stopped/started, performing up to N attempts before giving up. A value of 0 indicates no limit. Does not apply to global units.",
        };
        var port = new Option<int>("--ssh-port") { Description = "Connect to remote hosts over SSH using this TCP port.", DefaultValueFactory = _ => SshSettings.DefaultPort };
        var watch = new WatchOption(session.Context);
        var command = new Command("restart", "Instruct systemd to rolling restart one or more units in the cluster.") { units, attempts, port };
        watch.AddTo(command);
        var force = new ForceOption(command);
        command.SetAction((parsed, cancel) => session.RunConnectedAsync(
            parsed,
            async connection => await RunAsync(
                connection.Api,
                session.Context,
                new(await force.ExpandAsync(connection.Api, parsed, units, cancel), new(parsed.GetValue(attempts), IsNotWaiting: false) { Watch = watch.Read(parsed) }),
                (machine, unit, stop) => new MachineCommands(connection, session.Context, parsed.GetValue(port)).RunAsync(machine, ["systemctl", "restart", unit], stop),
                cancel),
            message => $"Error restarting units: {message}",
            cancel));
        return command;
    }

    internal static async Task<int> RunAsync(IFleetApi api, AppletContext context, Request request, RestartOn restartOn, CancellationToken cancel)
    {
        if (request.Units.Count == 0)
        {
            await context.Error.WriteLineAsync("No units given".AsMemory(), cancel);
            return ExitCode.Success;
        }

        try
        {
            var (names, _) = await new UnitArguments(api, context).CreateAsync(request.Units, isReplacing: false, [], cancel);
            foreach (string name in names)
            {
                if (await RestartAsync(api, context, name, request.Policy, restartOn, cancel) is var code and not 0)
                {
                    return code;
                }
            }

            return ExitCode.Success;
        }
        catch (UnitCreationException failure)
        {
            await context.Error.WriteLineAsync($"Error creating units: {failure.Message}".AsMemory(), cancel);
        }
        catch (UnitWaitException late)
        {
            await context.Error.WriteLineAsync($"Error waiting for units: {late.Message}".AsMemory(), cancel);
        }

        return ExitCode.Failure;
    }

    private static async Task<int> RestartAsync(
        IFleetApi api, AppletContext context, string name, WaitPolicy policy, RestartOn restartOn, CancellationToken cancel)
    {
        var unit = await api.FindUnitAsync(name, cancel) ?? throw new UnitWaitException($"Unit {name} not found");
        var waiter = new UnitWaiter(api, context);
        if (UnitWaiter.IsGlobal(unit))
        {
            return await RestartGlobalAsync(api, context, waiter, unit, policy, restartOn, cancel);
        }

        if (unit.CurrentState is null or "inactive")
        {
            await context.Error.WriteLineAsync($"Unable to restart unit {name} in state inactive".AsMemory(), cancel);
            return ExitCode.Success;
        }

        bool isStopping = unit.CurrentState == "launched";
        var before = await UnitTargets.KeepLaunchedAsync(api, context, isStopping ? [name] : [], async () =>
        {
            if (isStopping)
            {
                await api.PutUnitAsync(name, "loaded", null, cancel);
                await waiter.WaitForStateAsync(name, "loaded", policy, cancel);
            }

            var states = await api.FindStatesAsync(name, cancel);
            await api.PutUnitAsync(name, "launched", null, cancel);
            return states;
        });
        unit = await waiter.WaitForStateAsync(name, "launched", policy, cancel);
        string machine = unit.MachineId ?? "";
        await waiter.WaitForStartAsync(unit, machine, before.FirstOrDefault(state => state.MachineId == machine), policy, cancel);
        await WaitForHealthAsync(api, context, unit, machine, cancel);
        await context.Error.WriteLineAsync($"Unit {name} was restarted.".AsMemory(), cancel);
        return ExitCode.Success;
    }

    /// <summary>Waits until a unit with <c>Check=</c> or <c>Announce=</c> is healthy again. Scripts for upstream fleet have no such units, and are not delayed.</summary>
    private static async Task WaitForHealthAsync(IFleetApi api, AppletContext context, UnitEntry unit, string machine, CancellationToken cancel)
    {
        if (XFleetRequirements.Read(unit.Name, unit.File).Service is { Check: null, Key: null })
        {
            return;
        }

        // The published health may still be that of the previous run.
        await Task.Delay(Readiness.Settling, context.Time, cancel);
        await new OperationWatch(context, "The remaining units were not restarted.").UntilAsync(
            async limit => (await api.FindStatesAsync(unit.Name, limit)).FirstOrDefault(state => state.MachineId == machine),
            state => state is { Activity: Activity.Active, Trouble: null } ? null : $"{unit.Name} {state?.Trouble ?? "is not active"}",
            TimeSpan.FromMinutes(5),
            cancel);
    }

    private static async Task<int> RestartGlobalAsync(
        IFleetApi api, AppletContext context, UnitWaiter waiter, UnitEntry unit, WaitPolicy policy, RestartOn restartOn, CancellationToken cancel)
    {
        var before = await api.FindStatesAsync(unit.Name, cancel);
        foreach (string machine in await MachineCommands.FindAsync(api, unit, null, cancel))
        {
            if (!await api.RestartOnAsync(unit.Name, machine, cancel) && await restartOn(machine, unit.Name, cancel) is var code and not 0)
            {
                await context.Error.WriteLineAsync(
                    $"Error restarting global units: Error running systemctl restart. machine id={machine}, unit name={unit.Name}, exit code {code.ToString(CultureInfo.InvariantCulture)}".AsMemory(),
                    cancel);
                return ExitCode.Failure;
            }

            await waiter.WaitForStartAsync(unit, machine, before.FirstOrDefault(state => state.MachineId == machine), policy, cancel, isRestarted: true);
            await WaitForHealthAsync(api, context, unit, machine, cancel);
        }

        await context.Error.WriteLineAsync($"Unit {unit.Name} was restarted.".AsMemory(), cancel);
        return ExitCode.Success;
    }
}
