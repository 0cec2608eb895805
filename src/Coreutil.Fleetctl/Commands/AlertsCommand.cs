using System.CommandLine;
using System.Text.Json;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Terminals;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Lists;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Lists the alerts, and chooses their receiver. This command is an addition of coreutil.</summary>
internal static class AlertsCommand
{
    public static Command Create(FleetctlSession session)
    {
        var command = new Command("alerts", "List current alerts, or have them sent to a webhook")
        {
            CreateEnable(session),
            CreateDisable(session),
        };
        var output = new OutputOption();
        output.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed, api => ListAsync(api, session.Context, output.IsJson(parsed), cancel), why => $"Error listing alerts: {why}", cancel));
        return command;
    }

    /// <summary>Returns two lines, because a table would cut off the cause or the command.</summary>
    public static string Describe(Alert alert)
    {
        string since = alert.Since is null ? "" : $" since {ListCommand.TimeText(alert.Since)}";
        return $"{PlainText.Of($"Alert {alert.Name}{since}: {alert.Cause}")}\n  next: {PlainText.Of(alert.Next)}\n";
    }

    private static async Task<int> ListAsync(IFleetApi api, AppletContext context, bool isJson, CancellationToken cancel)
    {
        var overview = await (isJson ? api.ReadOverviewAsync(cancel) : WithoutQuorum.ReadOverviewAsync(api, context, cancel));
        if (overview?.Alerts is not { } alerts)
        {
            throw new FleetApiException("this needs coreutil's fleetd: upgrade this one, or use another");
        }

        if (isJson)
        {
            var type = OverviewJson.Default.IReadOnlyListAlert;
            context.Out.Write(OutputOption.Format(json => JsonSerializer.Serialize(json, alerts, type)));
        }
        else
        {
            context.Out.Write(alerts.Count == 0 ? "No alerts.\n" : string.Concat(alerts.Select(Describe)));
            context.Out.WriteLine(overview.AlertSecret is { } secret
                ? $"Messages go to the URL in the secret {secret}."
                : "No messages are sent: see 'fleetctl alerts enable --help'.");
        }

        return alerts.Count == 0 ? ExitCode.Success : ExitCode.Failure;
    }

    private static Command CreateEnable(FleetctlSession session)
    {
        var words = new Argument<string[]>("SECRET") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("enable", "Send alerts to a secret's ALERT_URL, and a heartbeat to its HEARTBEAT_URL") { words };
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed, api => RunAsync(api, parsed, cancel), why => $"Error enabling alerts: {why}", cancel));
        return command;

        async Task<int> RunAsync(IFleetApi api, ParseResult parsed, CancellationToken cancel)
        {
            if (parsed.GetRequiredValue(words) is not [var secret])
            {
                session.Context.Error.WriteLine("Give the name of one secret, which has a line ALERT_URL=https://HOST/PATH");
                return ExitCode.Usage;
            }

            var receipt = await (await DemandAsync(api, cancel)).EnableAlertsAsync(new(secret), cancel);
            session.Context.Out.WriteLine("Enabled alerts. The receiver has accepted a test message.");
            session.Context.Out.WriteLine(receipt.HasHeartbeat
                ? "HEARTBEAT_URL gets a request each minute."
                : "Without HEARTBEAT_URL in the secret, nobody notices if the whole cluster is down.");
            return ExitCode.Success;
        }
    }

    private static Command CreateDisable(FleetctlSession session)
    {
        var command = new Command("disable", "Stop sending alerts and the heartbeat");
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed, api => RunAsync(api, cancel), why => $"Error disabling alerts: {why}", cancel));
        return command;

        async Task<int> RunAsync(IFleetApi api, CancellationToken cancel)
        {
            await (await DemandAsync(api, cancel)).DisableAlertsAsync(cancel);
            session.Context.Out.WriteLine("Alerts and the heartbeat are no longer sent.");
            return ExitCode.Success;
        }
    }

    private static async Task<IAlertsApi> DemandAsync(IFleetApi api, CancellationToken cancel)
    {
        await new NativeFleetd(api).RequireAsync("alerts", cancel);
        return api as IAlertsApi ?? throw new FleetApiException("only fleetd can change the receiver: leave out --driver=etcd");
    }
}
