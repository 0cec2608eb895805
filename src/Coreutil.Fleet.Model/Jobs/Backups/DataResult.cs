using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Jobs.Backups;

/// <summary>A machine's answer to a <see cref="DataTask"/>.</summary>
/// <param name="Error">Null after a success.</param>
public sealed record DataResult(string? Error = null)
{
    public const int MostSnapshots = 50;

    public DataFault Fault { get; init; }

    /// <summary>The snapshot that the step has made or read.</summary>
    public DataSnapshot? Snapshot { get; init; }

    /// <summary>This cluster's newest snapshots in the unit's repository, newest first. Null if the step has not listed them.</summary>
    public DataSnapshot[]? Snapshots { get; init; }

    /// <summary>The newest snapshot of each other cluster in that repository.</summary>
    public DataSnapshot[]? Foreign { get; init; }

    /// <summary>Null if the step has learnt nothing about the health of that repository.</summary>
    public StoreCheck? Check { get; init; }

    /// <summary>The copy has run into <c>BackupPause=</c>.</summary>
    public bool ExceedsPause { get; init; }

    /// <summary>Why the new snapshot lacks some of the unit's data, or null.</summary>
    public string? Gap { get; init; }

    /// <summary>What a user may want to know, although it needs no action.</summary>
    public string[] Notes { get => field ?? []; init; }

    /// <summary>The paths to which the earlier files were moved.</summary>
    public string[] SetAside { get => field ?? []; init; }

    public string[] Warnings { get => field ?? []; init; }

    /// <summary>The answer may come from a worker, and the JSON reader lets null into lists.</summary>
    [JsonIgnore]
    public bool IsWhole =>
        !SetAside.Concat(Warnings).Concat(Notes).Contains(null) && Snapshots?.Contains(null) != true && Foreign?.Contains(null) != true;
}

/// <summary>The causes of an error that the engine tells apart.</summary>
public enum DataFault
{
    Other,

    /// <summary>The unit has written no file.</summary>
    NoFiles,

    /// <summary>The running unit could not be copied. A backup of the stopped unit may still work.</summary>
    NoCopy,
}

/// <param name="Id">The short ID of restic.</param>
/// <param name="Time">The snapshot has each write that was acknowledged before this time.</param>
/// <param name="Generation">Each restore and each move begins a new one. The newest snapshot is the last one of the highest.</param>
public sealed record DataSnapshot(string Id, DateTimeOffset Time, int Generation, long Files, long Bytes, TimeSpan Pause)
{
    /// <summary>Stands for the cluster of the snapshots that name none.</summary>
    public const string Untagged = "untagged";

    /// <summary>The ID of the cluster that has made it. Null for a snapshot of release 0.5.0, like the next two.</summary>
    public string? Cluster { get; init; }

    /// <summary>Stays the same when the unit is renamed, moved or restored.</summary>
    public string? DataId { get; init; }

    /// <summary>The <c>BackupKeep=</c> with which it was made.</summary>
    public TimeSpan? Keep { get; init; }

    [JsonIgnore]
    public string Origin => Cluster ?? Untagged;

    /// <summary>The bytes that take no room on the disk, as in sparse files. Only the repository keeps this and the following.</summary>
    [JsonIgnore]
    public long Holes { get; init; }

    /// <summary>The bytes that further hard links repeat.</summary>
    [JsonIgnore]
    public long Linked { get; init; }

    /// <summary>A short hash for each volume and directory with content, with colons between them.</summary>
    [JsonIgnore]
    public string? Filled { get; init; }

    /// <summary>The cluster from which its own was restored.</summary>
    [JsonIgnore]
    public string? Ancestor { get; init; }

    [JsonIgnore]
    public string? Host { get; init; }
}
