using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Messages;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Implements submit, load and start. They create missing units, set the desired state of all units, and wait until it is reached.</summary>
internal static class TargetCommand
{
    internal sealed record Request(string Verb, string? TargetState, IReadOnlyList<string> Units, bool IsReplacing, WaitPolicy Policy)
    {
        /// <inheritdoc cref="UnitArguments.OffersReplace"/>
        public bool OffersReplace { get; init; } = true;

        /// <inheritdoc cref="UnitArguments.Typed"/>
        public IReadOnlyList<string> Typed { get; init; } = [];

        /// <inheritdoc cref="UnitArguments.IsOfApp"/>
        public bool IsOfApp { get; init; }
    }

    public static Command CreateSubmit(FleetctlSession session) => Create(
        session, "submit", "Upload one or more units to the cluster without starting them", null);

    public static Command CreateLoad(FleetctlSession session) => Create(
        session, "load", "Schedule one or more units in the cluster, first submitting them if necessary.", "loaded");

    public static Command CreateStart(FleetctlSession session) => Create(
        session, "start", "Instruct systemd to start one or more units in the cluster, first submitting and loading if necessary.", "launched");

    private static Command Create(FleetctlSession session, string verb, string description, string? targetState)
    {
        var units = new Argument<string[]>("UNIT...") { Arity = ArgumentArity.ZeroOrMore };
        var isReplacing = new Option<bool>("--replace") { Description = "Replace the old units in the cluster with new versions." };
        var wait = new WaitOptions(verb);
        var watch = new WatchOption(session.Context);
        var isSigning = new Option<bool>("--sign");
        var command = new Command(verb, description) { units, isReplacing, isSigning };
        if (targetState is not null)
        {
            wait.AddTo(command);
        }

        if (targetState == "launched")
        {
            watch.AddTo(command);
        }

        var force = new ForceOption(command);
        var app = new AppOption();
        app.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            async api => await RunAsync(api, session.Context, await ReadAsync(api, parsed, cancel), cancel),
            message => targetState is null ? $"Error creating units: {message}" : $"Error {Ing(verb)} units: {message}",
            cancel));
        return command;

        async Task<Request> ReadAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            if (app.Read(parsed) is { } name && parsed.GetValue(isReplacing))
            {
                throw new FleetApiException($"--replace does not work with --app: use {Hint.Of("deploy --app", name)}");
            }

            string[] words = parsed.GetRequiredValue(units);
            var names = await app.ResolveAsync(api, parsed, words, cancel) ?? await force.ExpandAsync(api, parsed, units, cancel);
            var policy = wait.Read(parsed) with { Watch = watch.Read(parsed) };
            return new(verb, targetState, names, parsed.GetValue(isReplacing), policy)
            {
                Typed = words,
                IsOfApp = app.Read(parsed) is not null,
            };
        }
    }

    internal static async Task<int> RunAsync(IFleetApi api, AppletContext context, Request request, CancellationToken cancel)
    {
        if (request.Units.Count == 0)
        {
            await context.Error.WriteLineAsync("No units given".AsMemory(), cancel);
            return ExitCode.Success;
        }

        try
        {
            string[] replaced = await FindReplacedAsync(api, request, cancel);
            var (all, before, sent) = await UnitTargets.KeepLaunchedAsync(api, context, replaced, async () =>
            {
                using var arguments = new UnitArguments(api, context)
                {
                    DesiredState = request.TargetState,
                    OffersReplace = request.OffersReplace,
                    Typed = request.Typed,
                    IsOfApp = request.IsOfApp,
                };
                var (names, created) = await arguments.CreateAsync(
                    request.Units, request.IsReplacing, ReplaceableStates(request.TargetState), cancel);
                await new UnitWaiter(api, context).WaitForCreationAsync(created, cancel);
                return request.TargetState is null ? default : await SendAsync(api, context, request, names, cancel);
            });
            if (request.TargetState is null)
            {
                return ExitCode.Success;
            }

            // The first answer is a forecast, and the machines may change before the engine acts.
            var data = new DataWarnings(api, context);
            string[] waiting = await data.TellAsync(all, cancel);
            Array.ForEach(waiting, name => before.Remove(name));
            int code = await WaitAsync(api, context, request, before, sent.RemoveRange(waiting), cancel);
            await data.TellAsync(request.Policy.IsNotWaiting ? [] : sent, cancel);
            if (waiting.Length > 0 || code != ExitCode.Success)
            {
                return ExitCode.Failure;
            }

            bool isWatching = request is { TargetState: "launched", Policy.IsWatching: true };
            return isWatching ? await FinalState.JudgeAsync(api, context, all, cancel) : ExitCode.Success;
        }
        catch (UnitCreationException failure)
        {
            await context.Error.WriteLineAsync($"Error creating units: {failure.Message}".AsMemory(), cancel);
            return ExitCode.Failure;
        }
    }

    /// <summary>Returns running units that <c>start --replace</c> may stop before it starts them with their new content.</summary>
    private static async Task<string[]> FindReplacedAsync(IFleetApi api, Request request, CancellationToken cancel)
    {
        if (request is not { IsReplacing: true, TargetState: "launched" })
        {
            return [];
        }

        var names = request.Units.Select(UnitName.Mangle).ToHashSet(StringComparer.Ordinal);
        return [.. (await api.ListUnitsAsync(cancel)).Where(unit => unit.DesiredState == "launched" && names.Contains(unit.Name)).Select(unit => unit.Name)];
    }

    /// <summary>Sets the desired state.</summary>
    private static async Task<Targets> SendAsync(
        IFleetApi api, AppletContext context, Request request, ImmutableArray<string> names, CancellationToken cancel)
    {
        var before = await ReadStatesAsync(api, request.TargetState == "launched" ? names : [], cancel);
        return new(names, before, await UnitTargets.SetAsync(api, context, names, request.TargetState!, request.Verb, cancel));
    }

    private static async Task<int> WaitAsync(
        IFleetApi api, AppletContext context, Request request, Dictionary<string, ImmutableArray<UnitStateEntry>> before, ImmutableArray<string> sent, CancellationToken cancel)
    {
        if (request.Policy.IsNotWaiting)
        {
            foreach (string name in sent)
            {
                await context.Out.WriteLineAsync($"Triggered unit {name} {request.Verb}".AsMemory(), cancel);
            }

            return ExitCode.Success;
        }

        // An earlier start may still be on its way. Only the form of fleet 1.0 does not wait for that.
        string[] unfinished = [.. before.Keys.Except(sent).Where(name => request.Policy.IsWatching && before[name].Any(IsStarting))];
        Array.ForEach(unfinished, name => before[name] = []);
        sent = sent.AddRange(unfinished);

        var waiter = new UnitWaiter(api, context);
        bool isDone = await waiter.TryAllAsync(sent, async name =>
        {
            var unit = await waiter.WaitForStateAsync(name, request.TargetState!, request.Policy, cancel);
            if (request.TargetState == "launched" && unit.MachineId is { } machine)
            {
                await waiter.WaitForStartAsync(unit, machine, before[name].FirstOrDefault(state => state.MachineId == machine), request.Policy, cancel);
            }
        }, cancel);
        foreach (string name in before.Keys.Except(sent).Order(StringComparer.Ordinal))
        {
            // fleet 1.0 prints nothing here and exits with 0. Scripts may rely on the exit code.
            isDone &= await IsStillRunningAsync(api, context, waiter, name, before[name], cancel) || request.Policy.Watch == TimeSpan.Zero;
        }

        return isDone ? ExitCode.Success : ExitCode.Failure;
    }

    private static bool IsStarting(UnitStateEntry state) => state.Activity is Activity.Queued or Activity.Activating;

    private static async Task<Dictionary<string, ImmutableArray<UnitStateEntry>>> ReadStatesAsync(IFleetApi api, IEnumerable<string> names, CancellationToken cancel)
    {
        var states = new Dictionary<string, ImmutableArray<UnitStateEntry>>(StringComparer.Ordinal);
        foreach (string name in names)
        {
            states[name] = await api.FindStatesAsync(name, cancel);
        }

        return states;
    }

    /// <summary>Checks a unit that was already started. It is not started again. If it has ended since then, it needs a restart.</summary>
    private static async Task<bool> IsStillRunningAsync(
        IFleetApi api, AppletContext context, UnitWaiter waiter, string name, ImmutableArray<UnitStateEntry> states, CancellationToken cancel)
    {
        if (states.FirstOrDefault(state => state.Activity == Activity.Queued) is { } queued)
        {
            await context.Error.WriteLineAsync($"Unit {name} was started before, and {queued.Trouble}".AsMemory(), cancel);
            return true;
        }

        if (states.FirstOrDefault(state => state.Activity.IsDown()) is not { } ended
            || await api.FindUnitAsync(name, cancel) is not { } unit || UnitWaiter.IsGlobal(unit) || (ended.Activity == Activity.Inactive && UnitWaiter.IsOneshot(unit)))
        {
            return true;
        }

        if (ended.Trouble is { } wait)
        {
            await context.Error.WriteLineAsync($"Unit {name} was started before, and {wait}".AsMemory(), cancel);
            return false;
        }

        string what = ended.Activity == Activity.Failed ? "failed" : "ended";
        context.Error.WriteLine(
            $"Unit {name} was started before and has {what} on {await waiter.NameMachineAsync(ended.MachineId, cancel)}: "
            + $"{Hint.Of("restart", name)} starts it again");
        return false;
    }

    /// <summary>
    /// Returns the states in which a command may replace the content of a unit. These are the states that the command itself can set (fleet 1.0).
    /// </summary>
    private static ImmutableArray<string> ReplaceableStates(string? targetState) => targetState switch
    {
        null => ["inactive"],
        "loaded" => ["inactive", "loaded"],
        _ => ["inactive", "loaded", "launched"],
    };

    private static string Ing(string verb) => $"{verb}ing";

    /// <param name="Before">The earlier states of the units to start.</param>
    /// <param name="Sent">The units to wait for.</param>
    private readonly record struct Targets(
        ImmutableArray<string> All, Dictionary<string, ImmutableArray<UnitStateEntry>> Before, ImmutableArray<string> Sent);
}
