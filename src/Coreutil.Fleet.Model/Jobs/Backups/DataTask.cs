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

    /// <summary>
    /// The user has chosen the snapshot of a tied unit, and cannot name one for this unit too. So if all its snapshots name no cluster,
    /// it takes the newest of them.
    /// </summary>
    public bool FollowsChoice { get; init; }

    /// <summary>The step begins when the machine has unloaded these units.</summary>
    public string[] Units { get => field ?? []; init; }

    /// <summary>For <see cref="DataAction.Supersede"/>: the machine names the files that have changed after this time.</summary>
    public DateTimeOffset? Since { get; init; }

    /// <summary>The generation that an installed copy gets.</summary>
    public int Generation { get; init; }

    public TimeSpan Pause { get; init; }

    public TimeSpan Keep { get; init; }

    /// <summary>A longer time between two snapshots does not count towards <see cref="Keep"/>. Null before 0.7.0.</summary>
    public TimeSpan? LongestGap { get; init; }

    /// <summary>A user has declared the present files to be the unit's data.</summary>
    public bool IsForced { get; init; }

    /// <summary>False once the repository is known, so that an empty mount point does not become a second one.</summary>
    public bool MayCreate { get; init; }

    public string? UnitHash { get; init; }

    public string? Image { get; init; }

    public string? App { get; init; }

    /// <summary>The ID of the preview that has the unit, or null.</summary>
    public string? Preview { get; init; }

    public DataOptions Options { get => field ?? DataOptions.None; init; }

    public DataBounds Bounds { get => field ?? new(); init; }

    /// <summary>Null without a <see cref="Source"/>.</summary>
    public CopySource? Copy { get; init; }

    public SnapshotOwner Owner { get => field ?? new([]); init; }

    /// <inheritdoc cref="DataSnapshot.DataId"/>
    public string? DataId { get; init; }

    /// <summary>The earlier names of the unit. Their repositories and marks continue in its own.</summary>
    public string[] FormerUnits { get => field ?? []; init; }

    /// <summary>The repository must have this snapshot, or a later one.</summary>
    public DataSnapshot? LastSnapshot { get; init; }

    /// <inheritdoc cref="StoreProof.IsDamaged"/>
    public bool IsStoreDamaged { get; init; }

    public bool Equals(DataTask? other) => Id == other?.Id;

    public override int GetHashCode() => Id.GetHashCode(StringComparison.Ordinal);
}
