using Coreutil.Fleet.Backups.Work;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Backups;

/// <summary>Does the work on files for a <see cref="DataKeeper"/>. The work outlasts fleetd.</summary>
public interface IDataWorker
{
    /// <summary>Begins the task unless it has begun, and waits for its result.</summary>
    /// <param name="writers">The loaded units that write the data.</param>
    /// <param name="cancel">Ends only the wait.</param>
    Task<DataResult> RunAsync(DataTask task, string[] writers, CancellationToken cancel);

    /// <summary>True while the task has frozen its writers.</summary>
    bool IsPausing(DataTask task);

    /// <summary>Ends and forgets all other work, including that of an earlier fleetd.</summary>
    Task KeepAsync(IEnumerable<DataTask> tasks, CancellationToken cancel);

    /// <summary>Returns null if this machine cannot tell what the place has.</summary>
    Task<PlaceSight?> LookAsync(DataPlace place, CancellationToken cancel);

    /// <summary>Waits until all that was written to the file systems of these places is on the disk.</summary>
    /// <exception cref="IOException">The disk has failed.</exception>
    Task SyncAsync(DataPlace[] places, CancellationToken cancel);
}

/// <param name="Identity">Differs for a directory that was made anew. Null if there is none.</param>
public sealed record PlaceSight(PlaceIdentity? Identity, bool HasFiles)
{
    /// <summary>Where the directory is, or would be. Null for a volume that does not exist.</summary>
    public string? Path { get; init; }
}
