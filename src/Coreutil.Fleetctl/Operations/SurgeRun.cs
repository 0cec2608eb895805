using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleetctl.Operations;

/// <summary>Tells the user which units have an extra instance in a deployment.</summary>
internal static class SurgeRun
{
    /// <summary>Names the extra instances, and the running units that are replaced without one.</summary>
    /// <param name="isAsked">The command has --surge, so the user expects one for each unit.</param>
    public static async Task TellAsync(DeployPlan plan, bool isAsked, AppletContext context)
    {
        var extras = plan.Surge ?? [];
        string[] withStandIn = plan.StandIns ?? [];
        foreach (string extra in extras.Concat(withStandIn.Select(StandIn.NameOf)))
        {
            await context.Out.WriteLineAsync($"The extra instance {extra} starts first, and is removed at the end.");
        }

        if (!isAsked)
        {
            return;
        }

        var covered = extras.Select(Instance.ServiceOf).ToHashSet(StringComparer.Ordinal);
        var running = plan.Steps.Where(step => step is { From: not null, Target: TargetState.Launched, RunsOnce: false, IsCheck: false });
        var bare = running.Where(step => step.Machine is not null || !covered.Contains(Instance.ServiceOf(step.Unit)));
        foreach (var steps in bare.Where(step => !withStandIn.Contains(step.Unit)).GroupBy(step => step.Unit, StringComparer.Ordinal))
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
