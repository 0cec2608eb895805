using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Loading;
using Coreutil.Fleetctl.Older;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Shells;
using Coreutil.Fleetctl.Ssh;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Commands;

/// <summary>
/// Asks the engine to restart units one after the other. In a cluster with fleet 1.0, and for a global unit that fleet has not launched,
/// this command takes the steps itself.
/// </summary>
internal static class RestartCommand
{
    internal sealed record Request(IReadOnlyList<string> Units, WaitPolicy Policy)
    {
        public StopLimits Limits { get; init; } = StopLimits.Default;

        /// <inheritdoc cref="UnitArguments.IsOfApp"/>
        public bool IsOfApp { get; init; }

        /// <summary>The user has named an application, and none of its units.</summary>
        public bool IsWholeApp { get; init; }
    }

    public static Command Create(FleetctlSession session)
    {
        var units = new Argument<string[]>("UNIT...") { Arity = ArgumentArity.ZeroOrMore };
        var attempts = new Option<int>("--block-attempts")
        {
            Description = "Wait until the units are stopped/started, performing up to N attempts before giving up. A value of 0 indicates no limit. Does not apply to global units.",
        };
        var port = new SshPortOption();
        var watch = new WatchOption(session.Context);
        var command = new Command("restart", "Instruct systemd to rolling restart one or more units in the cluster.") { units, attempts, port };
        watch.AddTo(command);
        var limits = new StopOptions();
        limits.AddTo(command);
        var force = new ForceOption(command);
        var app = new AppOption();
        app.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunConnectedAsync(
            parsed,
            async connection => await RunAsync(
                connection.Api,
                session.Context,
                new(
                    await app.FindAsync(connection.Api, parsed, cancel) is { } own
                        ? await SelectAsync(connection.Api, own, parsed.GetRequiredValue(units), cancel)
                        : await force.ExpandAsync(connection.Api, parsed, units, cancel),
                    new(parsed.GetValue(attempts), IsNotWaiting: false) { Watch = watch.Read(parsed) })
                {
                    Limits = limits.Read(parsed),
                    IsOfApp = app.Read(parsed) is not null,
                    IsWholeApp = app.Read(parsed) is not null && parsed.GetRequiredValue(units).Length == 0,
                },
                (machine, unit, stop) => new MachineCommands(connection, session.Context, port.Read(parsed))
                    .RunAsync(machine, ["systemctl", "restart", unit], stop),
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
            using var arguments = new UnitArguments(api, context) { IsOfApp = request.IsOfApp, DesiredState = "launched" };
            var (names, _) = await arguments.CreateAsync(request.Units, isReplacing: false, [], cancel);
            var availability = await api.ReadAvailabilityAsync(cancel);
            var restarts = new UnitRestarts(api, context, request.Policy, request.Limits, restartOn);
            if (availability is not { HasRestarts: true })
            {
                return await restarts.RunAsync(names, availability, cancel);
            }

            var idle = await FindIdleGlobalsAsync(api, names, cancel);
            int code = await RestartByEngineAsync(api, context, request, names.RemoveAll(idle.Contains), cancel);
            return code == ExitCode.Success ? await restarts.RunAsync(idle, availability, cancel) : code;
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

    private static async Task<int> RestartByEngineAsync(
        IFleetApi api, AppletContext context, Request request, ImmutableArray<string> names, CancellationToken cancel)
    {
        var run = new StartRun(api, context, request.Policy, cancel);
        foreach (string[] units in names.Chunk(OperationRequest.MaxUnits))
        {
            var restart = new OperationRequest(OperationKind.Restart) { Units = units, Limits = request.Limits };
            await run.RunAsync(restart with { OnlyServices = request.IsWholeApp });
        }

        return request.Policy.IsWatching && !names.IsEmpty ? await FinalState.JudgeAsync(api, context, names, cancel) : ExitCode.Success;
    }

    /// <summary>The restart of a whole application runs no command again, and starts no unit that a user has stopped.</summary>
    private static async Task<IReadOnlyList<string>> SelectAsync(IFleetApi api, AppUnits app, string[] words, CancellationToken cancel)
    {
        if (words.Length > 0)
        {
            return app.SelectInstances(words);
        }

        string[] services =
        [
            .. from unit in await api.ListUnitsAsync(cancel)
               where app.Contains(unit.Name) && unit.DesiredState == "launched" && UnitName.Suffix(unit.Name) == "service"
               where XFleetRequirements.Read(unit.Name, unit.File) is { IsOneTime: false, ExtraOf: null }
               select unit.Name,
        ];
        return services.Length > 0 ? services : throw new FleetApiException($"{app.Name} has no launched service: name a unit to start it");
    }

    private static async Task<List<string>> FindIdleGlobalsAsync(IFleetApi api, IEnumerable<string> names, CancellationToken cancel)
    {
        var idle = new List<string>();
        foreach (string name in names)
        {
            if (await api.FindUnitAsync(name, cancel) is { DesiredState: not "launched" } unit && UnitWaiter.IsGlobal(unit))
            {
                idle.Add(name);
            }
        }

        return idle;
    }
}
