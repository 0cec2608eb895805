namespace Coreutil.Fleet.Engine;

/// <summary>
/// Lets the engine pause after it has written many assignments. In a large submit, a machine then gets several units in one assignment, and
/// its agent loads and publishes them together. The pause grows with the time that the writes took, and few cause none.
/// </summary>
/// <param name="longestPause">The longest time for which a decision stays untold.</param>
internal sealed class AssignmentPace(TimeSpan longestPause, TimeProvider time)
{
    private const int FewWrites = 16;

    /// <summary>The agents need several times as many requests to carry out the assignments.</summary>
    private const int PauseFactor = 8;
    private static readonly TimeSpan _shortestWait = TimeSpan.FromMilliseconds(5);

    private long _begunAt;
    private long _writtenAt;
    private TimeSpan _pause;

    /// <summary>True if a pass has left its assignments to a later one.</summary>
    public bool IsHolding { get; private set; }

    private TimeSpan Rest => _pause - time.GetElapsedTime(_writtenAt);

    /// <summary>Returns the engine's wait for its next pass, which ends with the pause if assignments are held.</summary>
    public TimeSpan Shorten(TimeSpan wait)
    {
        // A timer cuts off the fraction of a millisecond.
        var needed = TimeSpan.FromMilliseconds(Math.Max(_shortestWait.TotalMilliseconds, Rest.TotalMilliseconds + 1));
        return IsHolding && needed < wait ? needed : wait;
    }

    public bool TryBegin()
    {
        IsHolding = Rest > TimeSpan.Zero;
        _begunAt = time.GetTimestamp();
        return !IsHolding;
    }

    public void OnWritten(int assignments)
    {
        var earned = assignments > FewWrites ? PauseFactor * time.GetElapsedTime(_begunAt) : TimeSpan.Zero;
        (_writtenAt, _pause) = (time.GetTimestamp(), earned < longestPause ? earned : longestPause);
    }
}
