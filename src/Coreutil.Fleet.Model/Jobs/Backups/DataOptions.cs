namespace Coreutil.Fleet.Jobs.Backups;

/// <summary>The variants of a run.</summary>
public sealed record DataOptions
{
    public static DataOptions None { get; } = new();

    /// <summary>Reads the newest snapshot of this other cluster.</summary>
    public string? Cluster { get; init; }

    /// <summary>A restore deletes the present files once the snapshot has been read, so it needs no room for both.</summary>
    public bool IsInPlace { get; init; }

    /// <summary>A verification reads only this file or directory, and keeps it in <see cref="Into"/>.</summary>
    public string? Path { get; init; }

    public string? Into { get; init; }

    /// <summary>A verification checks the repository and a sample of its data, in place of one snapshot.</summary>
    public bool IsSample { get; init; }

    /// <summary>A backup uploads again what the store has lost.</summary>
    public bool Repairs { get; init; }

    /// <summary>A repair removes the snapshots that still lack files after it.</summary>
    public bool ForgetsDamaged { get; init; }

    /// <summary>A backup applies the present <c>BackupKeep=</c> also to snapshots that were made with a longer one.</summary>
    public bool Expires { get; init; }
}
