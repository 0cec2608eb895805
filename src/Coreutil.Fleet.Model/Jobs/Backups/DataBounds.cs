namespace Coreutil.Fleet.Jobs.Backups;

/// <summary>What the registry knows about the surroundings of a unit's data. The machine compares it with the files.</summary>
public sealed record DataBounds
{
    /// <summary>The paths outside the data that the unit's file lets it write.</summary>
    public string[] WritablePaths { get => field ?? []; init; }

    /// <inheritdoc cref="BackupSettings.Omitted"/>
    public string[] OmittedPaths { get => field ?? []; init; }

    /// <summary>The paths of the other units' data in the same move.</summary>
    public string[] MovedPaths { get => field ?? []; init; }

    /// <summary>The keys of the places where the receiving machine has no copy on record. Files there are somebody else's.</summary>
    public string[] NewData { get => field ?? []; init; }

    /// <summary>The data changes its machine without <c>--force</c>, so no file may be left behind or displaced.</summary>
    public bool IsGuarded { get; init; }

    /// <summary>Null unless the unit comes from a <c>.container</c> file.</summary>
    public ContainerBounds? Container { get; init; }
}

/// <param name="Mounts">By path in the container: the <see cref="DataPlace.Key"/> of what is mounted there.</param>
/// <param name="DiscardsVolumes">The volumes that only the image declares end with their container.</param>
/// <param name="Image">The name of the image in the machine's engine.</param>
public sealed record ContainerBounds(Dictionary<string, string> Mounts, bool DiscardsVolumes, string? Image = null);

/// <summary>The other unit whose snapshot a restore copies.</summary>
/// <param name="HasData">It still has data in this cluster, which the copy must not reach.</param>
/// <param name="CopyStarts">The receiving unit starts on the copy before a user could correct its files.</param>
public sealed record CopySource(bool HasData, bool CopyStarts, string? App = null);
