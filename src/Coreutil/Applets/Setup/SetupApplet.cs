using System.CommandLine;
using System.Globalization;
using Coreutil.Applets.Membership;
using Coreutil.CloudInit;
using Coreutil.Cluster.Join;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Settings;

namespace Coreutil.Applets.Setup;

/// <summary>Installs etcd, fleet and confd as services of systemd, and makes several machines one cluster.</summary>
internal static class SetupApplet
{
    private const int MostMachines = 8;

    public static Applet Declaration { get; } = new()
    {
        Name = "setup",
        Summary = "install etcd, fleet and confd as services that start at boot",
        ManSection = 8,
        CreateCommand = CreateCommand,
    };

    private static Command CreateCommand(AppletContext context)
    {
        var member = new MemberOptions(Declaration.Name);
        var root = new Command(Declaration.Name, Declaration.Summary) { member.Join, member.Token, member.Address, member.Metadata, CreateInvite(context) };
        root.SetAction(async (parsed, cancel) =>
            member.TryRead(parsed, context) is { } choices ? await TryAsync(context, () => SetupCommand.RunAsync(context, choices, cancel), cancel) : ExitCode.Usage);
        return root;
    }

    private static Command CreateInvite(AppletContext context)
    {
        var machines = new Option<int>("--machines") { Description = "how many machines to invite", DefaultValueFactory = _ => 1 };
        var invite = new Command("invite", "print the command that makes another machine a member, and wait until it has joined") { machines };
        invite.SetAction(async (parsed, cancel) =>
        {
            if (parsed.GetValue(machines) is < 1 or > MostMachines)
            {
                await context.Error.WriteLineAsync(string.Create(CultureInfo.InvariantCulture, $"setup: --machines {parsed.GetValue(machines)} is not between 1 and {MostMachines}"));
                return ExitCode.Usage;
            }

            return await TryAsync(context, () => InviteCommand.RunAsync(context, parsed.GetValue(machines), cancel), cancel);
        });
        return invite;
    }

    private static async Task<int> TryAsync(AppletContext context, Func<Task> run, CancellationToken cancel)
    {
        try
        {
            Requirements.Check();
            await run();
            return ExitCode.Success;
        }
        catch (OperationCanceledException) when (cancel.IsCancellationRequested)
        {
            await context.Error.WriteLineAsync("setup: interrupted before all steps were done: run this command again");
            return ExitCode.Interrupted;
        }
        catch (Exception failure) when (failure is SetupException or JoinException or CloudInitException
            or EtcdUnavailableException or EtcdApiException or FleetStartException or IOException or UnauthorizedAccessException)
        {
            await context.Error.WriteLineAsync($"setup: {failure.Message}");
            return ExitCode.Failure;
        }
    }
}
