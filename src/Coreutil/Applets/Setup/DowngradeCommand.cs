using System.CommandLine;
using Coreutil.Applets.Membership;
using Coreutil.Cluster.Downgrades;
using Coreutil.Cluster.Setup;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Setup;

/// <summary>Prepares this machine for the installation of the release before this one. Standard output has only the obstacles.</summary>
internal static class DowngradeCommand
{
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
            if (!Version.TryParse(wanted, out var release))
            {
                throw new WrongOptionException($"{wanted} is no version such as {DowngradeRules.Previous}.0");
            }

            Requirements.Check();
            var steps = new DowngradeSteps(line => context.Error.WriteLine($"{applet}: {line}"), context.Time);
            string[] obstacles = await steps.FindObstaclesAsync(release, cancel);
            if (obstacles.Length > 0)
            {
                await context.Out.WriteLineAsync(string.Join('\n', obstacles));
                throw new SetupException($"this machine cannot go back to {release} yet, and nothing was changed");
            }

            if (!onlyChecks)
            {
                await context.Error.WriteLineAsync($"{applet}: this machine is ready for {release}");
            }
        }
    }
}
