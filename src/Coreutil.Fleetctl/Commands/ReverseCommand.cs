using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Implements stop and unload, which set a lower desired state.</summary>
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
        var app = new AppOption();
        app.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            async api => await RunAsync(api, session.Context, await ReadAsync(api, parsed, cancel), cancel),
            message => $"Error retrieving units from repository: {message}",
            cancel));
        return command;

        async Task<Request> ReadAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            var names = await app.ResolveAsync(api, parsed, parsed.GetRequiredValue(units), cancel)
                ?? await force.ExpandAsync(api, parsed, units, cancel);
            return new(verb, past, targetState, names, wait.Read(parsed));
        }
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

        var kills = new KillReport(api, context);
        await (request.Policy.IsNotWaiting ? Task.CompletedTask : kills.UpdateAsync(cancel));
        var sent = await UnitTargets.SetAsync(api, context, moving, request.TargetState, request.Verb, cancel);
        var loaded = known.Where(unit => request.Verb == "stop" && unit.DesiredState == "loaded" && !sent.Contains(unit.Name));
        foreach (var unit in loaded)
        {
            if (!await IsRunningAsync(api, unit.Name, cancel))
            {
                continue;
            }

            if (UnitWaiter.IsGlobal(unit))
            {
                // The stop of a global unit is only triggered, as in upstream fleet.
                await api.StopLoadedAsync(unit.Name, cancel);
            }
            else if (await TryStopLoadedAsync(api, context, unit.Name, request.Policy, cancel))
            {
                sent = sent.Add(unit.Name);
            }
            else
            {
                code = ExitCode.Failure;
            }
        }

        if (request.Policy.IsNotWaiting)
        {
            foreach (string name in sent)
            {
                await context.Out.WriteLineAsync($"Triggered unit {name} {request.Verb}".AsMemory(), cancel);
            }

            return code;
        }

        var waiter = new UnitWaiter(api, context);
        var awaited = sent.Except(request.Verb == "stop" ? await FindUnpreparedAsync(api, known, cancel) : []);
        bool areDown =
            await waiter.TryAllAsync(awaited, name => waiter.WaitForStateAsync(name, request.TargetState, request.Policy, cancel), cancel);
        await kills.UpdateAsync(cancel);
        if (!areDown)
        {
            return ExitCode.Failure;
        }

        if (code == ExitCode.Success)
        {
            await context.Error.WriteLineAsync($"Successfully {request.Past} units [{string.Join(' ', sent)}].".AsMemory(), cancel);
        }

        return code;
    }

    /// <summary>Returns the units that still lack a download or a secret. They are stopped although no machine has loaded them.</summary>
    private static async Task<List<string>> FindUnpreparedAsync(IFleetApi api, List<UnitEntry> units, CancellationToken cancel)
    {
        var unprepared = new List<string>();
        foreach (var unit in units.Where(unit => XFleetRequirements.Read(unit.Name, unit.File).Application.HasSupplies))
        {
            if ((await api.FindStatesAsync(unit.Name, cancel)).IsEmpty)
            {
                unprepared.Add(unit.Name);
            }
        }

        return unprepared;
    }

    private static async Task<bool> IsRunningAsync(IFleetApi api, string name, CancellationToken cancel) =>
        (await api.FindStatesAsync(name, cancel)).Any(state => !state.Activity.IsDown());

    /// <summary>Stops a unit that another one has started. The wait has a limit, because fleet 1.0 ignores the request.</summary>
    private static async Task<bool> TryStopLoadedAsync(
        IFleetApi api, AppletContext context, string name, WaitPolicy policy, CancellationToken cancel)
    {
        const int MostAttempts = 60;
        var limited = policy.Attempts > 0 ? policy : policy with { Attempts = MostAttempts };
        var waiter = new UnitWaiter(api, context);
        string[] awaited = policy.IsNotWaiting ? [] : [name];
        bool isAsked = await api.StopLoadedAsync(name, cancel);
        if (isAsked && await waiter.TryAllAsync(awaited, unit => waiter.WaitForStopAsync(unit, limited, cancel), cancel))
        {
            return true;
        }

        string advice = $"{Hint.Of("unload", name)} ends it";
        context.Error.WriteLine($"Unit {name} still runs, because another unit has started it: {advice}");
        return false;
    }
}
