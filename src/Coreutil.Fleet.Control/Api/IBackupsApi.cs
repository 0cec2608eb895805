using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Api;

/// <summary>Backups, restores and moves of data. The methods only begin a run, and the engine carries it out.</summary>
public interface IBackupsApi
{
    /// <param name="unit">Selects one unit. Null: all.</param>
    Task<BackupReport[]> ListBackupsAsync(string? unit, CancellationToken cancel);

    /// <summary>Returns the run. That is the one under way, if it does the same.</summary>
    Task<DataRun> BeginDataRunAsync(DataRequest request, CancellationToken cancel);

    Task<DataRun> AbortDataRunAsync(string unit, CancellationToken cancel);
}

/// <param name="Snapshots">Newest first.</param>
/// <param name="Runs">The run under way and the last ones, newest first.</param>
/// <param name="Warnings">Those of the last backup that has succeeded.</param>
public sealed record BackupReport(string Unit, DataSnapshot[] Snapshots, DataRun[] Runs, string[] Warnings)
{
    /// <summary>Why the last backup has failed, or null.</summary>
    public string? Error { get; init; }

    /// <summary>There is no snapshot yet, because the last attempt found no files.</summary>
    public bool AwaitsFirstFile { get; init; }

    /// <summary>What the run under way waits for, or null.</summary>
    public string? Waiting { get; init; }

    public DateTimeOffset? LastBackup { get; init; }

    /// <summary>Null if the record has none.</summary>
    public StoreProof? Proof { get; init; }

    /// <inheritdoc cref="DataResult.Foreign"/>
    public DataSnapshot[] Foreign { get => field ?? []; init; }
}
