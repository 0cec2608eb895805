using System.CommandLine;
using System.Globalization;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleetctl.Following;
using Coreutil.Fleetctl.Selection;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Fleetctl.Inspection;

/// <summary>Opens the <c>Port=</c> of a service on this computer's loopback. This command is an addition of coreutil.</summary>
internal static class ForwardCommand
{
    public static Command Create(FleetctlSession session)
    {
        var words = new Argument<string[]>("SERVICE [LOCAL-PORT]") { Arity = ArgumentArity.ZeroOrMore };
        var machine = new Option<string?>("--machine") { Description = "The machine, for a global unit or a template" };
        var command = new Command("forward", "Forward a local port to a service in the cluster") { words, machine };
        var app = new AppOption("The service's application, so that you can use its short name");
        app.AddTo(command);
        command.SetAction(async (parsed, cancel) =>
        {
            var context = session.Context;
            string[] all = parsed.GetRequiredValue(words);
            bool isPort = ushort.TryParse(all.ElementAtOrDefault(1) ?? "0", CultureInfo.InvariantCulture, out ushort port);
            if (all.Length is not (1 or 2) || !isPort)
            {
                const string Form = "Give a service, and optionally a local port up to 65535, as in: fleetctl forward db 15432";
                await context.Error.WriteLineAsync(Form.AsMemory(), cancel);
                return ExitCode.Usage;
            }

            return await session.RunConnectedAsync(parsed, RunAsync, Describe, cancel);

            string Describe(string reason) => $"Error forwarding to {all[0]}: {reason}";

            async Task<int> RunAsync(FleetctlConnection connection)
            {
                var locator = new UnitLocator(connection.Api, all[0], parsed.GetValue(machine), app, parsed);
                using var local = await LocalPort.ListenAsync(port, context.Time, cancel);

                // A script must not get an address that cannot work.
                await TryOutAsync(await local.OpenInTurnAsync(OpenChannelAsync, cancel), context.Time, cancel);
                await context.Out.WriteLineAsync($"Forwarding {local.Address} to {all[0]} until Ctrl-C".AsMemory(), cancel);
                await local.ServeAsync(OpenChannelAsync, reason => context.Error.WriteLine(Describe(reason)), cancel);
                return ExitCode.Interrupted;

                Task<ExecChannel> OpenChannelAsync(CancellationToken limit) => OpenAsync(connection, locator, context.Time, limit);
            }
        });
        return command;
    }

    /// <summary>Lets the end of the input arrive first, because the unit would otherwise log a reset.</summary>
    private static async Task TryOutAsync(ExecChannel channel, TimeProvider time, CancellationToken cancel)
    {
        await using (channel)
        {
            await channel.SendAsync(ExecMessage.Input, ReadOnlyMemory<byte>.Empty, cancel);
            await Waiting.AnyAsync(time, TimeSpan.FromSeconds(1), cancel, channel.ReceiveAsync(cancel).EndAsync());
        }
    }

    /// <summary>Looks for the unit each time, because it may have moved. No data is sent yet, so another host may take over.</summary>
    private static async Task<ExecChannel> OpenAsync(
        FleetctlConnection connection, UnitLocator locator, TimeProvider time, CancellationToken cancel)
    {
        var inspection = connection.DemandInspection();
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                var (unit, machineId) = await locator.LocateAsync(cancel);
                return await Observation.AskAsync(limit => inspection.OpenPortAsync(unit, machineId, limit), time, cancel);
            }
            catch (FleetApiException failure) when (SshException.FindIn(failure) is not null && attempt < connection.Ssh.Choices.Length)
            {
                // ssh has printed the reason, and the next attempt goes to the next host.
            }
        }
    }
}
