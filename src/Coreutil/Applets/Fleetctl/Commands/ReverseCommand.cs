using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl.Commands;

/// <summary>Implements stop and unload, which set a lower desired state. Units that already have this state are skipped.</summary>
internal static class ReverseCommand
{
    internal sealed record Request(string Verb, string Past, string TargetState, IReadOnlyList<string> Units, WaitPolicy Policy);

    public static Command CreateStop(FleetctlSession session) => Create(
        session, "stop", "Instruct systemd to stop one or more units in the cluster.", "stopped", "loaded");

    public static Command CreateUnload(FleetctlSession session) => Create(
        session, "unload", "Unschedule one or more units in the cluster.", "unloaded", "inactive");

    private static Command Create(FleetctlSession session, string verb, string description, string past, string targetState)
    {
        var units = new Argument<string[]>("UNIT...") { Arity = ArgumentArity.ZeroOrMore };
        var wait = new WaitOptions(verb);
        var command = new Command(verb, description) { units };
        wait.AddTo(command);
        var force = new ForceOption(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            async api => await RunAsync(api, session.Context, new(verb, past, targetState, await force.ExpandAsync(api, parsed, units, cancel), wait.Read(parsed)), cancel),
            message => $"Error retrieving units from repository: {message}",
            cancel));
        return command;
    }

    internal static async Task<int> RunAsync(IFleetApi api, AppletContext context, Request request, CancellationToken cancel)
    {
        if (request.Units.Count == 0)
        {
            await context.Error.WriteLineAsync("No units given".AsMemory(), cancel);
            return ExitCode.Success;
        }

        var known = new List<UnitEntry>();
        var unknown = new List<string>();
        foreach (string name in request.Units.Select(UnitName.Mangle))
        {
            if (await api.FindUnitAsync(name, cancel) is { } unit)
            {
                known.Add(unit);
            }
            else
            {
                unknown.Add(name);
            }
        }

        await UnitTargets.TellUnknownAsync(context, unknown, cancel);
        if (known.Count == 0)
        {
            return ExitCode.Success;
        }

        int code = ExitCode.Success;
        var moving = ImmutableArray.CreateBuilder<string>();
        foreach (var unit in known)
        {
            if (request.Verb != "stop" || unit.DesiredState != "inactive")
            {
                moving.Add(unit.Name);
            }
            else if (!UnitWaiter.IsGlobal(unit))
            {
                await context.Error.WriteLineAsync($"Unable to stop unit {unit.Name} in state inactive".AsMemory(), cancel);
                code = ExitCode.Failure;
            }
        }

        var sent = await UnitTargets.SetAsync(api, context, moving, request.TargetState, request.Verb, cancel);
        if (request.Policy.IsNotWaiting)
        {
            foreach (string name in sent)
            {
                await context.Out.WriteLineAsync($"Triggered unit {name} {request.Verb}".AsMemory(), cancel);
            }

            return code;
        }

        var waiter = new UnitWaiter(api, context);
        if (!await waiter.TryAllAsync(sent, name => waiter.WaitForStateAsync(name, request.TargetState, request.Policy, cancel), cancel))
        {
            return ExitCode.Failure;
        }

        await TellPulledInAsync(api, context, known.Where(unit => !UnitWaiter.IsGlobal(unit) && !sent.Contains(unit.Name)), cancel);
        if (code == ExitCode.Success)
        {
            await context.Error.WriteLineAsync($"Successfully {request.Past} units [{string.Join(' ', sent)}].".AsMemory(), cancel);
        }

        return code;
    }

    /// <summary>A machine stops only the units that it has launched, and not those that were started for another unit.</summary>
    private static async Task TellPulledInAsync(
        IFleetApi api, AppletContext context, IEnumerable<UnitEntry> units, CancellationToken cancel)
    {
        foreach (var unit in units.Where(unit => unit.DesiredState == "loaded"))
        {
            if ((await api.FindStatesAsync(unit.Name, cancel)).Any(state => state.Activity == Activity.Active))
            {
                string advice = $"'fleetctl unload {unit.Name}' ends it";
                await context.Error.WriteLineAsync($"Unit {unit.Name} still runs, because another unit has started it: {advice}");
            }
        }
    }
}
