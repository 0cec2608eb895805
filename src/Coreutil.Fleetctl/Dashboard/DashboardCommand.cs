using System.CommandLine;
using System.Globalization;
using System.Net;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleetctl.Inspection;
using Coreutil.Fleetctl.Remarks;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Coreutil.Fleetctl.Dashboard;

/// <summary>Serves the dashboard on this computer's loopback, for one browser. This command is an addition of coreutil.</summary>
internal static class DashboardCommand
{
    public static Command Create(FleetctlSession session)
    {
        var words = new Argument<string[]>("[LOCAL-PORT]") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("dashboard", "Open a live view of the cluster in your browser") { words };
        command.SetAction(async (parsed, cancel) =>
        {
            string[] all = parsed.GetRequiredValue(words);
            if (all.Length > 1 || !ushort.TryParse(all.FirstOrDefault("0"), CultureInfo.InvariantCulture, out ushort port))
            {
                const string Form = "Give nothing, or a local port up to 65535, as in: fleetctl dashboard 8080";
                await session.Context.Error.WriteLineAsync(Form.AsMemory(), cancel);
                return ExitCode.Usage;
            }

            return await session.RunAsync(
                parsed, api => RunAsync(api, port, session.Context, cancel), reason => $"Error opening the dashboard: {reason}", cancel);
        });
        return command;
    }

    private static async Task<int> RunAsync(IFleetApi api, int port, AppletContext context, CancellationToken cancel)
    {
        var client = api as FleetApiClient ?? throw new FleetApiException("the page needs fleetd: leave out --driver=etcd");
        await TryOutAsync(client, cancel);
        var pass = new BrowserPass();
        var handler = new DashboardHandler(client, pass);
        ListenOptions? bound = null;
        await using var server = await LocalPort.TakeAsync(port, () => HttpServer.StartAsync(Listen, handler.AnswerAsync, cancel), cancel);
        string link = $"http://{bound!.IPEndPoint}{pass.Link}";
        await context.Out.WriteLineAsync($"The dashboard is open until Ctrl-C. This link works once:\n{link}".AsMemory(), cancel);

        // A script reads the link, so a browser must not use it up.
        using var browser = context.OutTerminal is null ? null : new DefaultBrowser();
        if (browser?.TryOpen(link) == false)
        {
            context.Error.Note("no browser could be started, so open the link yourself");
        }

        await Task.Delay(Timeout.InfiniteTimeSpan, context.Time, cancel);
        return ExitCode.Interrupted;

        void Listen(KestrelServerOptions kestrel) => kestrel.Listen(IPAddress.Loopback, port, listen => bound = listen);
    }

    /// <summary>Makes ssh ask its questions now, and keeps a user from getting a link that cannot work.</summary>
    private static async Task TryOutAsync(FleetApiClient api, CancellationToken cancel)
    {
        try
        {
            _ = await api.ReadOverviewAsync(cancel) ?? throw new FleetApiException("fleet 1.0 has none: ask a machine with coreutil");
        }
        catch (FleetApiException failure) when (failure.IsUnavailable)
        {
            // The page shows the outage, and its end.
        }
    }
}
