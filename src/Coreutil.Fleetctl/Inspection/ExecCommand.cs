using System.CommandLine;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Inspection;

/// <summary>Runs a command in a unit. This command is an addition of coreutil.</summary>
internal static class ExecCommand
{
    public static Command Create(FleetctlSession session)
    {
        var words = new Argument<string[]>("UNIT COMMAND [ARGUMENT...]") { Arity = ArgumentArity.ZeroOrMore };
        var machine = new Option<string?>("--machine") { Description = "The machine, for a global unit or a template" };
        var tty = new Option<bool>("--tty", "-t") { Description = "Give the command a terminal (default: if stdin and stdout are one)" };
        var user = new Option<string?>("--user", "-u") { Description = "Run as this user in a container: NAME or UID[:GID]" };
        var input = new Option<bool>("--interactive", "-i") { Description = "With -t: no terminal if stdin is a file or a pipe" };
        var both = new Option<bool>("--it", "--ti");
        var command = new Command("exec", "Run a command in a unit or its container") { words, machine, tty, input, both, user };
        var app = new AppOption("The application of the unit, which may then have its short name");
        app.AddTo(command);
        command.SetAction(async (parsed, cancel) =>
        {
            var context = session.Context;
            string[] all = parsed.GetRequiredValue(words);
            string[] program = all is [_, "--", .. var rest] ? rest : [.. all.Skip(1)];
            if (program is [] or [['-', ..], ..])
            {
                const string Form = "Give the options, then a unit, then a command, as in: fleetctl exec --machine n1 web sh";
                await context.Error.WriteLineAsync(Form.AsMemory(), cancel);
                return ExitCode.Usage;
            }

            bool isAtTerminal = context.IsInputTerminal && context.OutTerminal is not null;
            bool hasTerminal = parsed.GetResult(tty) is { Implicit: false } ? parsed.GetValue(tty) : isAtTerminal || parsed.GetValue(both);

            // A terminal would change the bytes of a file, and hide its end.
            hasTerminal &= context.IsInputTerminal || !(parsed.GetValue(input) || parsed.GetValue(both));
            return await session.RunConnectedAsync(parsed, RunAsync, why => $"Error running the command in {all[0]}: {why}", cancel);

            async Task<int> RunAsync(FleetctlConnection connection)
            {
                var inspection = connection.DemandInspection();
                string? asUser = parsed.GetValue(user);
                byte[] start = WriteStart(program, hasTerminal, context);
                var locator = new UnitLocator(connection.Api, all[0], parsed.GetValue(machine), app, parsed);
                var (name, machineId) = await locator.LocateAsync(cancel);
                await using var channel = await Observation.AskAsync(
                    limit => inspection.OpenExecAsync(name, machineId, asUser, limit), context.Time, cancel);
                return await new RemoteCommand(channel, context).RunAsync(start, hasTerminal, cancel);
            }
        });
        return command;
    }

    private static byte[] WriteStart(string[] program, bool hasTerminal, AppletContext context)
    {
        ExecRequest request = hasTerminal ? new([.. program], RemoteCommand.ReadSize(), context.Variable("TERM")) : new([.. program]);
        byte[] json = JsonSerializer.SerializeToUtf8Bytes(request, InspectionJson.Default.ExecRequest);
        return json.Length <= ExecChannel.LargestMessage
            ? json
            : throw new FleetApiException("the command has more than 1 MiB: pass the data on its standard input");
    }
}
