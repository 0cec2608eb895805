using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Closes an application, or opens it again. This command is an addition of coreutil.</summary>
internal static class MaintenanceCommand
{
    public static Command Create(FleetctlSession session)
    {
        var words = new Argument<string[]>("on|off") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("maintenance", "Close an application to its visitors and pause its timers, or open it again") { words };
        var app = new AppOption("The application");
        app.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed, api => RunAsync(api, parsed, cancel), message => $"Error changing the maintenance: {message}", cancel));
        return command;

        async Task<int> RunAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            if (parsed.GetRequiredValue(words) is not [("on" or "off") and var word]
                || await app.FindAsync(api, parsed, cancel) is not { } found)
            {
                session.Context.Error.WriteLine("Name the application, and on or off, as in: fleetctl maintenance --app shop on");
                return ExitCode.Usage;
            }

            var run = new MaintenanceRun(api, session.Context, found);
            await (word == "on" ? run.CloseAsync(cancel) : run.OpenAsync(cancel));
            return ExitCode.Success;
        }
    }
}
