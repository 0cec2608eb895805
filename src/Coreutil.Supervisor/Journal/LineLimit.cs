namespace Coreutil.Supervisor.Journal;

/// <summary>The number of lines that a service may log in an interval (LogRateLimitIntervalSec=, LogRateLimitBurst=).</summary>
/// <param name="Lines">Zero means no limit.</param>
/// <param name="Interval">Null means no limit.</param>
public sealed record LineLimit(int Lines, TimeSpan? Interval)
{
    /// <summary>journald allows 10,000 lines, times a factor that is five on a disk with 100 GB.</summary>
    public static LineLimit Default { get; } = new(50_000, TimeSpan.FromSeconds(30));

    /// <summary>The size of a journal file. It has room for one burst of short lines, so that they do not push each other out.</summary>
    public long FileBytes => Math.Clamp(80L * Lines, UnitJournal.LargestFile, 16 * UnitJournal.LargestFile);
}

/// <summary>Counts the lines of one service against its limit, as journald does. Any thread may call it.</summary>
internal sealed class LineCount(TimeProvider time)
{
    private readonly Lock _gate = new();
    private long? _begin;
    private int _written;
    private int _dropped;

    /// <summary>Counts new lines.</summary>
    /// <returns>The number of lines that may be written, and the number of lines that were dropped in the previous interval.</returns>
    public (int Written, int Dropped) Take(int lines, LineLimit limit)
    {
        if (limit is not { Lines: > 0, Interval: { } interval })
        {
            return (lines, 0);
        }

        lock (_gate)
        {
            int dropped = 0;
            if (_begin is not { } begin || time.GetElapsedTime(begin) >= interval)
            {
                dropped = _dropped;
                (_begin, _written, _dropped) = (time.GetTimestamp(), 0, 0);
            }

            int written = Math.Min(lines, limit.Lines - _written);
            _written += written;
            _dropped += lines - written;
            return (written, dropped);
        }
    }
}
