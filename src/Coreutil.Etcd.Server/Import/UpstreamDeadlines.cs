namespace Coreutil.Etcd.Server.Import;

/// <summary>
/// Converts upstream etcd's nanoseconds since 1970 to dates, which count steps of 100 ns. A key must expire at the same entry as there,
/// because each expiry uses an index. The class therefore remembers the nanoseconds that the dates have lost.
/// </summary>
internal sealed class UpstreamDeadlines
{
    private readonly Dictionary<DateTimeOffset, long> _exact = [];

    public DateTimeOffset Deadline(long nanoseconds)
    {
        var date = DateOf(nanoseconds);
        _exact[date] = nanoseconds;
        return date;
    }

    /// <summary>The latest deadline that has passed at this time.</summary>
    public DateTimeOffset PassedAt(long nanoseconds)
    {
        var date = DateOf(nanoseconds);
        return _exact.TryGetValue(date, out long deadline) && deadline > nanoseconds ? date.AddTicks(-1) : date;
    }

    private static DateTimeOffset DateOf(long nanoseconds) => DateTimeOffset.UnixEpoch.AddTicks(nanoseconds / TimeSpan.NanosecondsPerTick);
}
