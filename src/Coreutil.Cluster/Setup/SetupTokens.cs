using Coreutil.Cluster.Join;
using Coreutil.Cluster.Tokens;
using Coreutil.Fleet.Hosts;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Setup;

/// <summary>
/// Serves the reusable tokens beside fleetd. <c>coreutil setup invite</c> needs the same port, so fleetd leaves it to that command, which
/// serves the tokens too.
/// </summary>
public static class SetupTokens
{
    /// <summary>Ends only when it is cancelled.</summary>
    public static async Task RunAsync(ClusterPlace place, RosterWatch roster, ILogger log, TimeProvider time, CancellationToken cancel)
    {
        ClusterStore? store = null;
        JoinPort? port = null;
        try
        {
            await TokenWatch.RunAsync(roster, ServeAsync, log, time, cancel);
        }
        finally
        {
            await (port?.DisposeAsync() ?? ValueTask.CompletedTask);
            store?.Dispose();
        }

        async Task ServeAsync(bool hasToken)
        {
            if (hasToken || port is not null)
            {
                store ??= new(place.Files, place.StoreSocket, time);
                port ??= new(ClusterMember.Of(store.Own, place.StoreSocket), place.Files, new(place, store, time), log, time);
                await port.ServeTokensAsync(hasToken && !IsPortClaimed(place.Files), cancel);
            }
        }
    }

    /// <summary>Asks fleetd for the port until the result is disposed, or the process ends. Null: another process has the claim.</summary>
    internal static FileStream? TryClaimPort(ClusterDirectory cluster) => LockFile.TryTake($"{cluster.Location}-invite.lock");

    private static bool IsPortClaimed(ClusterDirectory cluster)
    {
        using var claim = TryClaimPort(cluster);
        return claim is null;
    }
}
