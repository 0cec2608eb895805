using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Ends the pause after a failed order of a certificate. This command is an addition of coreutil.</summary>
internal static class RetryCertificateCommand
{
    public static Command Create(FleetctlSession session)
    {
        var hosts = new Argument<string[]>("HOST") { Arity = ArgumentArity.ZeroOrMore };
        var command = new Command("retry-certificate", "Order a certificate again at once, after its order has failed") { hosts };
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => RunAsync(api, session.Context, parsed.GetRequiredValue(hosts), cancel),
            message => $"Error retrying the certificate: {message}",
            cancel));
        return command;
    }

    private static async Task<int> RunAsync(IFleetApi api, AppletContext context, string[] hosts, CancellationToken cancel)
    {
        if (hosts is not [{ Length: > 0 } given])
        {
            context.Error.WriteLine("One host must be provided");
            return ExitCode.Usage;
        }

        // The status shows routes as URLs.
        string url = given.Contains("://", StringComparison.Ordinal) ? given : $"https://{given}";
        string host = Uri.TryCreate(url, UriKind.Absolute, out var route) && route.IdnHost.Length > 0 ? route.IdnHost : given;
        await api.Secrets.RetryCertificateAsync(host, cancel);
        context.Out.WriteLine($"The next attempt for {host} begins now. 'fleetctl status' shows its result.");
        return ExitCode.Success;
    }
}
