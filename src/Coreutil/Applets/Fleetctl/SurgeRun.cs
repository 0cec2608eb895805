using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Applets.Fleetctl;

/// <summary>Tells the user which units a deployment with --surge protects.</summary>
internal static class SurgeRun
{
    /// <summary>Names the extra instances, and the running units that are replaced without one.</summary>
    public static async Task TellAsync(DeployPlan plan, AppletContext context)
    {
        if (plan.Surge is not { } extras)
        {
            return;
        }

        foreach (string extra in extras)
        {
            await context.Out.WriteLineAsync($"The extra instance {extra} starts first, and is removed at the end.");
        }

        var covered = extras.Select(Instance.ServiceOf).ToHashSet(StringComparer.Ordinal);
        var running = plan.Steps.Where(step => step is { From: not null, Target: TargetState.Launched, RunsOnce: false, IsCheck: false });
        var bare = running.Where(step => step.Machine is not null || !covered.Contains(Instance.ServiceOf(step.Unit)));
        foreach (var steps in bare.GroupBy(step => step.Unit, StringComparer.Ordinal))
        {
            await context.Error.WriteLineAsync($"{steps.Key} {WhyNoExtra(steps)}, so it stops before its new version starts.");
        }
    }

    private static string WhyNoExtra(IGrouping<string, DeployStep> steps)
    {
        if (steps.Any(step => step.Machine is not null))
        {
            return "is global";
        }

        return UnitName.IsInstance(steps.Key) ? "is no service that keeps running" : "is no instance of a template";
    }
}
