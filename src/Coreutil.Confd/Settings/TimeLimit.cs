namespace Coreutil.Confd.Settings;

/// <summary>The time limit of a command or a read. "No limit" is the longest time, so that limits can be compared.</summary>
public static class TimeLimit
{
    private static readonly TimeSpan _longestTimer = TimeSpan.FromDays(49);

    /// <summary>Converts a timeout of the fork, where zero means no limit.</summary>
    public static TimeSpan? Of(TimeSpan? timeout) => timeout == TimeSpan.Zero ? TimeSpan.MaxValue : timeout;

    /// <summary>Returns a source that is cancelled after the limit, if there is one.</summary>
    public static CancellationTokenSource Start(TimeSpan? limit, TimeProvider time) =>
        new(limit is { } delay && delay < _longestTimer ? delay : Timeout.InfiniteTimeSpan, time);
}
