using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Deployments.Planning;

/// <summary>Gives each application a history of its own. The deployments without an application share one.</summary>
internal static class AppHistory
{
    /// <summary>Returns the deployments that make room for the next one. A destroyed application keeps only recent ones.</summary>
    public static IEnumerable<int> FindExpired(Deployment next, RegistrySnapshot snapshot)
    {
        var living = snapshot.Jobs.Values.Select(job => job.App).Append(null).ToHashSet(StringComparer.Ordinal);
        living.UnionWith(snapshot.OpenDeployments.Append(next).Select(deployment => deployment.Plan.App));
        return snapshot.Deployments.Values.Append(next).GroupBy(deployment => deployment.Plan.App, deployment => deployment.Number)
            .SelectMany(numbers => living.Contains(numbers.Key)
                ? numbers.SkipLast(Deployment.Kept)
                : numbers.Where(number => number <= next.Number - Deployment.Kept));
    }

    /// <summary>Returns the application that has all these units, or null.</summary>
    public static string? FindOwner(IEnumerable<string> units, RegistrySnapshot snapshot) =>
        units.Select(name => snapshot.Jobs[name].App).Distinct().ToArray() is [var only] ? only : null;
}
