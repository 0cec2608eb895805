using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>Gives each application a history of its own. The deployments without an application share one.</summary>
internal static class AppHistory
{
    /// <summary>Returns the deployments that make room for the next one. A destroyed application keeps only recent ones.</summary>
    public static IEnumerable<int> FindExpired(Deployment next, int kept, RegistrySnapshot snapshot)
    {
        var living = snapshot.Jobs.Values.Select(job => job.App).Append(null).ToHashSet(StringComparer.Ordinal);
        living.UnionWith(snapshot.OpenDeployments.Append(next).Select(deployment => deployment.Plan.App));
        return
            from history in snapshot.Deployments.Values.Append(next).GroupBy(deployment => deployment.Plan.App)
            from old in living.Contains(history.Key) ? FindOld(history) : history.Where(one => one.Number <= next.Number - kept)
            where AppRecords.MayForget(old, snapshot) && !IsSpared(old)
            select old.Number;

        // The running release can still be rolled back after a pipeline has failed many times.
        IEnumerable<Deployment> FindOld(IEnumerable<Deployment> history)
        {
            int? lastGood = history.LastOrDefault(one => one.Progress.Phase == OperationPhase.Done)?.Number;
            return history.SkipLast(kept).Where(one => one.Number != lastGood);
        }

        // A preview takes nothing from a permanent application, also not from one whose first deployment has failed.
        bool IsSpared(Deployment old) => next.Plan.IsOfPreview && !old.Plan.IsOfPreview && old.Plan.App != next.Plan.App;
    }

    /// <summary>Returns the application that has all these units, or null.</summary>
    public static string? FindOwner(IEnumerable<string> units, RegistrySnapshot snapshot) =>
        units.Select(name => snapshot.Jobs[name].App).Distinct().ToArray() is [var only] ? only : null;
}
