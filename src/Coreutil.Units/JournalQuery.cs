namespace Coreutil.Units;

/// <summary>The part of a unit's journal that a reader wants.</summary>
/// <param name="Lines">The number of most recent lines.</param>
/// <param name="IsFollowing">True if new lines follow until the reader cancels.</param>
/// <param name="Since">
/// Selects all lines from this time on, in place of <paramref name="Lines"/>. The two are not combined, because journalctl 252 would take the first lines.
/// </param>
public readonly record struct JournalQuery(int Lines, bool IsFollowing = false, DateTimeOffset? Since = null, DateTimeOffset? Until = null)
{
    /// <summary>True if each line is an object as in <c>journalctl -o json</c>, whose message is unchanged.</summary>
    public bool IsJson { get; init; }
}
