using Coreutil.Proxy.Control;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>Judges the recent visits of one instance or one route. It gets the sums of each interval that has had any.</summary>
internal sealed class VisitWindow
{
    /// <summary>Fewer failures, or failures in fewer intervals, could be one visitor at one broken page.</summary>
    private const int FewestFailures = 5;
    private const int FewestIntervals = 3;

    /// <summary>A page that fails beside two files that work is a third of the visits.</summary>
    private const double FailingShare = 0.25;

    /// <summary>On a quiet site the window reaches back until it has this many visits.</summary>
    private const int FewestVisits = 20;

    private static readonly TimeSpan _shortestWindow = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _shortestMemory = TimeSpan.FromSeconds(20);
    private static readonly TimeSpan _longestMemory = TimeSpan.FromMinutes(5);

    private readonly List<Interval> _intervals = [];

    public bool IsExpired(DateTimeOffset now) => now - _intervals[^1].Time > _longestMemory;

    public void Add(IEnumerable<VisitTotals> visits, DateTimeOffset now)
    {
        _intervals.Add(visits.Aggregate(new Interval(now, 0, 0, 0), (sum, one) => sum.Plus(one)));
        while (now - _intervals[0].Time > _shortestWindow && _intervals.Skip(1).Sum(one => one.Visits) >= FewestVisits)
        {
            _intervals.RemoveAt(0);
        }
    }

    public bool HasErrors(DateTimeOffset now) => _intervals.Sum(one => one.Failed) >= FailingShare * _intervals.Sum(one => one.Visits)
        && Continues(_intervals, one => one.Failed, now);

    /// <summary>Long polls are unanswered too, so such visits count only since the last success.</summary>
    public bool Hangs(DateTimeOffset now) =>
        Continues(_intervals[(_intervals.FindLastIndex(one => one.Succeeded > 0) + 1)..], one => one.Unanswered, now);

    /// <summary>
    /// Without news, failures are believed for as long as they have lasted. So a burst raises nothing, and a quiet site does.
    /// </summary>
    private static bool Continues(List<Interval> intervals, Func<Interval, long> failuresOf, DateTimeOffset now)
    {
        var failing = intervals.FindAll(one => failuresOf(one) > 0);
        if (failing.Count < FewestIntervals || failing.Sum(failuresOf) < FewestFailures)
        {
            return false;
        }

        var (first, last) = (failing[0].Time, failing[^1].Time);
        bool hasRecovered = intervals.Exists(one => one.Time > last && one.Succeeded > 0);
        return now - last < _shortestMemory || (!hasRecovered && now - last < last - first);
    }

    private readonly record struct Interval(DateTimeOffset Time, long Succeeded, long Failed, long Unanswered)
    {
        public long Visits => Succeeded + Failed + Unanswered;

        public Interval Plus(VisitTotals more) => new(Time, Succeeded + more.Succeeded, Failed + more.Failed, Unanswered + more.Unanswered);
    }
}
