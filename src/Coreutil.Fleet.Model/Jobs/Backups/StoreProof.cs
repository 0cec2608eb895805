namespace Coreutil.Fleet.Jobs.Backups;

/// <summary>What the checks have shown about a repository.</summary>
public sealed record StoreProof
{
    public static readonly TimeSpan Interval = TimeSpan.FromDays(7);

    /// <summary>The time of the last check that has read data and found no fault.</summary>
    public DateTimeOffset? Passed { get; init; }

    /// <summary>The time of the last failure since then.</summary>
    public DateTimeOffset? Failed { get; init; }

    /// <summary>The cause of that failure, with its repair.</summary>
    public string? Error { get; init; }

    /// <summary>The store has lost or changed a file. Only a check of all data ends that, because a sample may miss the file.</summary>
    public bool IsDamaged { get; init; }

    /// <summary>Adds the result of a check. A store that cannot be reached keeps the damage that is known.</summary>
    public StoreProof With(StoreCheck? check, DateTimeOffset now) => check switch
    {
        null => this,
        { Error: null } => new() { Passed = now },
        { IsDamaged: false } when IsDamaged => this with { Failed = now },
        _ => this with { Failed = now, Error = check.Error, IsDamaged = check.IsDamaged },
    };
}

/// <summary>The result of one check of a repository.</summary>
/// <param name="Error">Null after a success.</param>
public sealed record StoreCheck(string? Error = null, bool IsDamaged = false);
