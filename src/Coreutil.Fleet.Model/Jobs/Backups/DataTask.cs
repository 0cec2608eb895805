using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Jobs.Backups;

/// <summary>The steps of backups, restores and moves. A machine may repeat each of its steps, as after a reboot.</summary>
public enum DataAction
{
    /// <summary>Opens the repository for a deployment, or creates it.</summary>
    Probe,

    /// <summary>The engine waits until the new machine has the units' supplies, and no job of them runs.</summary>
    Prepare,
    Backup,

    /// <summary>Shows that the machine can read the snapshot, and has room for it.</summary>
    Check,

    /// <summary>The machine confirms that it has unloaded the units.</summary>
    Stop,

    /// <summary>Backs up the files of a stopped unit, without a local copy.</summary>
    FinalBackup,

    /// <summary>Restores the snapshot beside its destination.</summary>
    Download,

    /// <summary>Sets the present files aside, and renames the download into their place.</summary>
    Install,

    /// <summary>The engine makes the new copy the current one. From here on there is no way back.</summary>
    Switch,

    /// <summary>The engine waits until the units are healthy.</summary>
    Start,
    Verify,

    /// <summary>The machine notes that another copy has taken the place of its own.</summary>
    Supersede,

    /// <summary>Removes the scratch files of a run that has failed.</summary>
    Discard,
}

/// <summary>The order that a machine carries out one step.</summary>
/// <param name="Id">Differs for each step of each run, so it alone decides about equality.</param>
/// <param name="Data">The <see cref="DataPlace.Key"/> of each volume and directory.</param>
public sealed record DataTask(string Id, DataAction Action, string Unit, string[] Data)
{
    /// <summary>Null if the step does not use the repository.</summary>
    public string? Secret { get; init; }

    /// <summary>The unit whose repository is read, if that is another one.</summary>
    public string? Source { get; init; }

    /// <summary>Null: the newest one.</summary>
    public string? Snapshot { get; init; }

    /// <summary>The units of a stop.</summary>
    public string[] Units { get => field ?? []; init; }

    /// <summary>The generation that an installed copy gets.</summary>
    public int Generation { get; init; }

    public TimeSpan Pause { get; init; }

    public TimeSpan Keep { get; init; }

    /// <summary>A user has declared the present files to be the unit's data.</summary>
    public bool IsForced { get; init; }

    /// <summary>False once the repository is known, so that an empty mount point does not become a second one.</summary>
    public bool MayCreate { get; init; }

    public string? UnitHash { get; init; }

    public string? Image { get; init; }

    public bool Equals(DataTask? other) => Id == other?.Id;

    public override int GetHashCode() => Id.GetHashCode(StringComparison.Ordinal);
}

/// <summary>A machine's answer to a <see cref="DataTask"/>.</summary>
/// <param name="Error">Null after a success.</param>
public sealed record DataResult(string? Error = null)
{
    public const int MostSnapshots = 50;

    public DataFault Fault { get; init; }

    /// <summary>The snapshot that the step has made or read.</summary>
    public DataSnapshot? Snapshot { get; init; }

    /// <summary>The newest snapshots of the unit's own repository, newest first. Null if the step has not listed them.</summary>
    public DataSnapshot[]? Snapshots { get; init; }

    /// <summary>The paths to which the earlier files were moved.</summary>
    public string[] SetAside { get => field ?? []; init; }

    public string[] Warnings { get => field ?? []; init; }

    /// <summary>The answer may come from a worker, and the JSON reader lets null into lists.</summary>
    [JsonIgnore]
    public bool IsWhole => !SetAside.Concat(Warnings).Contains(null) && Snapshots?.Contains(null) != true;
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
    /// <summary>The bytes that take no room on the disk, as in sparse files. Only the repository keeps this number.</summary>
    [JsonIgnore]
    public long Holes { get; init; }
}
