using Coreutil.Cluster.Join;
using Coreutil.Core.Files;
using Coreutil.Fleet.Hosts;
using Microsoft.Extensions.Logging;

namespace Coreutil.Cluster.Migrations;

/// <summary>
/// Brings up to date what earlier releases have stored of a cluster. It runs beside fleetd, because a machine may get a new program without
/// <c>coreutil setup</c>.
/// </summary>
public static partial class ClusterMigrations
{
    private static readonly TimeSpan _retry = TimeSpan.FromSeconds(5);

    /// <summary>Ends only when it is cancelled.</summary>
    public static async Task RunAsync(ClusterPlace place, RosterWatch roster, ILogger log, TimeProvider time, CancellationToken cancel)
    {
        HashStoredToken(place, log);
        await roster.FirstReading.WaitAsync(cancel);
        while (!roster.Own.IsWorker && !await TryUpdateStoreAsync(place, time, cancel))
        {
            await Task.Delay(_retry, time, cancel);
        }

        await Task.Delay(Timeout.InfiniteTimeSpan, time, cancel);
    }

    /// <summary>Replaces the plain token that releases up to 0.4.0 have stored, because it may still admit workers.</summary>
    private static void HashStoredToken(ClusterPlace place, ILogger log)
    {
        try
        {
            if (JoinToken.Parse(place.Files.StoredToken ?? "") is { } plain)
            {
                place.Files.StoreHashOf(plain);
            }
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            LogTokenKept(log, place.Files.Location, failure.Reason());
        }
    }

    /// <summary>Returns false if the store did not answer.</summary>
    private static async Task<bool> TryUpdateStoreAsync(ClusterPlace place, TimeProvider time, CancellationToken cancel)
    {
        try
        {
            using var store = new ClusterStore(place.Files, place.StoreSocket, time);
            await store.RecordKeyAccessAsync(cancel);

            // Up to 0.7.0, a roster stayed open until the first worker, removal or restore. A member that still has to register its key
            // closes the roster itself.
            await store.CloseRosterIfCompleteAsync(cancel);
            return true;
        }
        catch (Exception failure) when (ClusterStore.IsFailure(failure))
        {
            // fleetd logs that the store takes no writes.
            return false;
        }
    }

    [LoggerMessage(55, LogLevel.Warning, "cannot replace the token in {Folder} by its hash: {Cause}; correct that, and restart")]
    private static partial void LogTokenKept(ILogger logger, string folder, string cause);
}
