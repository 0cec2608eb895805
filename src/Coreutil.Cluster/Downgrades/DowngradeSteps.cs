using Coreutil.Cluster.Join;
using Coreutil.Cluster.Removal;
using Coreutil.Cluster.Setup;

namespace Coreutil.Cluster.Downgrades;

/// <summary>Finds what prevents the way back to the release before this one.</summary>
/// <param name="report">Receives a line for each warning.</param>
public sealed class DowngradeSteps(Action<string> report, TimeProvider time)
{
    public async Task<string[]> FindObstaclesAsync(Version wanted, CancellationToken cancel) =>
        DowngradeRules.WhyUnknown(wanted) is { } unknown ? [unknown] : await AskClusterAsync(cancel);

    /// <summary>A store that does not work prevents nothing, because the earlier release may be its repair.</summary>
    private async Task<string[]> AskClusterAsync(CancellationToken cancel)
    {
        var cluster = new ClusterDirectory(LocalCluster.Root);
        try
        {
            if (cluster.Roster is null)
            {
                return [];
            }

            using var store = new ClusterStore(cluster, InstalledServices.StoreSocket, time);
            var facts = await ClusterFacts.ReadAsync(store, "setup", cancel);
            return [.. DowngradeRules.OfCluster(facts.Registry, DowngradeRules.PreviousRevision)];
        }
        catch (Exception failure) when (failure is JoinException || ClusterStore.IsFailure(failure))
        {
            report($"warning: the units of the cluster are not checked: {failure.Message}");
            return [];
        }
    }
}
