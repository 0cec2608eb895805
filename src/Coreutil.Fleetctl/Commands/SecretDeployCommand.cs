using System.CommandLine;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Operations;
using Coreutil.Fleetctl.Sessions;

namespace Coreutil.Fleetctl.Commands;

/// <summary>Implements <c>secret deploy</c>. It needs no value, because no command prints one, and the user may not have it.</summary>
internal static class SecretDeployCommand
{
    public static Command Create(FleetctlSession session)
    {
        var name = new Argument<string>("NAME");
        var options = new DeployOptions();
        var command = new Command("deploy", "Update the units that still use an old value of a secret") { name };
        options.AddTo(command);
        command.SetAction((parsed, cancel) => session.RunAsync(
            parsed,
            api => RunAsync(api, session.Context, parsed.GetRequiredValue(name), options.Read(parsed), cancel),
            message => $"Error deploying the secret: {message}",
            cancel));
        return command;
    }

    public static IEnumerable<string> DescribeStale(SecretEntry[] secrets) =>
        secrets.SelectMany(secret => secret.Stale ?? [], (secret, unit) => $"{unit} {StaleSecrets.Describe(secret.Name)}");

    private static async Task<int> RunAsync(
        IFleetApi api, AppletContext context, string name, DeployRequest request, CancellationToken cancel)
    {
        var secrets = await api.Secrets.ListSecretsAsync(cancel);
        if (Array.Find(secrets, secret => secret.Name == name)?.Version is not { } current)
        {
            throw new FleetApiException(SecretVersion.WhyMissing(name));
        }

        var run = new DeployRun(api, context) { IsQuietIfIdle = true };
        int code = await run.RunAsync(request with { Secret = new(name, current) }, cancel);
        if (code == ExitCode.Success && !request.IsDryRun)
        {
            var secret = Array.Find(await api.Secrets.ListSecretsAsync(cancel), one => one.Name == name);
            string which = secret?.Stale is [_, ..] ? "permanent units" : "units";
            context.Out.WriteLine($"All {which} have the current value of {name}.");
        }

        return code;
    }
}
