using System.CommandLine;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Releases;

namespace Coreutil.Applets.Setup;

/// <summary>Checks that this machine can go back to the release before this one. Standard output has only the obstacle.</summary>
internal static class DowngradeCommand
{
    private static readonly Version _previous = ReleaseRule.Before(Version.Parse(ProgramVersion.Current));

    public static Command Create(AppletContext context, string applet)
    {
        var version = new Argument<string>("VERSION") { Description = "the release that you are going to install" };
        var isDryRun = new Option<bool>("--dry-run") { Description = "only name what prevents it" };
        var command = new Command("downgrade", "prepare this machine for the release before this one") { version, isDryRun };
        command.SetAction((parsed, cancel) => ClusterCommand.TryAsync(
            context, applet, () => RunAsync(parsed.GetRequiredValue(version), parsed.GetValue(isDryRun), cancel), cancel));
        return command;

        async Task RunAsync(string wanted, bool onlyChecks, CancellationToken cancel)
        {
            if (!Version.TryParse(wanted, out _))
            {
                throw new WrongOptionException($"{wanted} is no version such as {_previous}.0");
            }

            Requirements.Check();
            if (await FindObstacleAsync(wanted, context.Time, cancel) is { } obstacle)
            {
                context.Out.WriteLine(obstacle);
                throw new SetupException($"this machine cannot go back to {wanted} yet, and nothing was changed");
            }

            if (!onlyChecks)
            {
                await ReleaseGuard.PrepareDowngradeAsync(new(LocalCluster.Root), context.Time, cancel);
                context.Error.WriteLine($"{applet}: this machine is ready for {wanted}");
            }
        }
    }

    private static async Task<string?> FindObstacleAsync(string wanted, TimeProvider time, CancellationToken cancel)
    {
        if (ReleaseRule.ReleaseOf(wanted) != _previous)
        {
            return $"coreutil {ProgramVersion.Current} goes back only to {_previous}, not to {wanted}: "
                + "see \"Downgrade\" in the guide to upgrades";
        }

        return await ReleaseGuard.FindObstacleAsync(new(LocalCluster.Root), wanted, time, cancel);
    }
}
