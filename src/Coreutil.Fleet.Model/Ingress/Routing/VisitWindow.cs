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

        // An interval has at least one visit, so the rest fills the window of a quiet site.
        while (now - _intervals[0].Time > _longestMemory && _intervals.Count > FewestVisits)
        {
            _intervals.RemoveAt(0);
        }
    }

    /// <summary>The failures must have their share both of the latest visits, and of all since their series began.</summary>
    public bool HasErrors(DateTimeOffset now)
    {
        var series = FindSeries(one => one.Failed);
        return Continues(series, one => one.Failed, now) && HasFailingShare(series) && HasFailingShare(FindWindow(RecentStart));
    }

    /// <summary>Long polls are unanswered too, so such visits count only since the last success.</summary>
    public bool Hangs(DateTimeOffset now)
    {
        var series = FindSeries(one => one.Unanswered);
        return Continues(series[(series.FindLastIndex(one => one.Succeeded > 0) + 1)..], one => one.Unanswered, now);
    }

    private DateTimeOffset RecentStart => _intervals[^1].Time - _shortestWindow;

    private static bool HasFailingShare(List<Interval> intervals) =>
        intervals.Sum(one => one.Failed) >= FailingShare * intervals.Sum(one => one.Visits);

    /// <summary>
    /// Without news, failures are believed for as long as they have lasted. So a burst raises nothing, and a quiet site does.
    /// </summary>
    private static bool Continues(List<Interval> intervals, Func<Interval, double> failuresOf, DateTimeOffset now)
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

    /// <summary>
    /// Returns a window with enough intervals of such failures, or an empty one. Clients that retry together fail in bursts, which can be
    /// too far apart for the shortest window.
    /// </summary>
    private List<Interval> FindSeries(Func<Interval, double> failuresOf)
    {
        var failing = _intervals.FindAll(one => failuresOf(one) > 0);
        if (failing.Count < FewestIntervals)
        {
            return [];
        }

        var seriesStart = failing[^FewestIntervals].Time;
        return FindWindow(seriesStart < RecentStart ? seriesStart : RecentStart);
    }

    /// <summary>
    /// Returns the intervals from this time on, and earlier visits up to the fewest. It takes only a part of a busy interval, which would
    /// otherwise outweigh all later failures of a few clients.
    /// </summary>
    private List<Interval> FindWindow(DateTimeOffset start)
    {
        var window = _intervals.FindAll(one => one.Time >= start);
        double missing = FewestVisits - window.Sum(one => one.Visits);
        for (int index = _intervals.Count - window.Count - 1; index >= 0 && missing > 0; index--)
        {
            var earlier = _intervals[index];
            window.Insert(0, earlier.Visits > missing ? earlier.Times(missing / earlier.Visits) : earlier);
            missing -= earlier.Visits;
        }

        return window;
    }

    private readonly record struct Interval(DateTimeOffset Time, double Succeeded, double Failed, double Unanswered)
    {
        public double Visits => Succeeded + Failed + Unanswered;

        public Interval Plus(VisitTotals more) => new(Time, Succeeded + more.Succeeded, Failed + more.Failed, Unanswered + more.Unanswered);

        public Interval Times(double share) => new(Time, Succeeded * share, Failed * share, Unanswered * share);
    }
}
