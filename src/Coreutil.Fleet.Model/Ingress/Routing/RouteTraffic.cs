using Coreutil.Fleet.Registry.Records;
using Coreutil.Proxy.Control;

namespace Coreutil.Fleet.Ingress.Routing;

/// <summary>The requests of a route at one ingress. Each list has the last 60 minutes, and ends with the current one.</summary>
/// <param name="Route">The host and the prefix.</param>
/// <param name="Errors">The responses with a status of 500 or more.</param>
/// <param name="Milliseconds">The sum of the requests' durations.</param>
public sealed record RouteHistory(string Route, long[] Requests, long[] Errors, long[] Milliseconds);

/// <summary>
/// Turns the counters of this machine's proxy into the history of an hour, and finds the routes that fail their visitors.
/// </summary>
public sealed class RouteTraffic
{
    private const int Minutes = 60;

    private readonly Lock _lock = new();
    private Dictionary<string, Tally> _routes = [];
    private int? _process;

    public FailingRoute[] Failing { get; private set; } = [];

    /// <param name="process">The proxy. A new one counts from zero.</param>
    public void Add(int process, RouteTotals[] routes, DateTimeOffset now)
    {
        lock (_lock)
        {
            _routes = routes.ToDictionary(totals => totals.Route, totals => _routes.GetValueOrDefault(totals.Route) ?? new());
            foreach (var totals in routes)
            {
                var tally = _routes[totals.Route];
                bool continues = process == _process && totals.Requests >= tally.Last?.Requests;

                // The proxy may be older than this fleetd, so the time of its first counts is unknown.
                if (_process is not null)
                {
                    tally.Add(continues ? totals.Since(tally.Last!) : totals, now);
                }

                tally.Last = totals;
            }

            _process = process;
            Failing = [.. _routes.Select(route => route.Value.Judge(route.Key, now)).OfType<FailingRoute>()];
        }
    }

    public RouteHistory[] Read(DateTimeOffset now)
    {
        lock (_lock)
        {
            return [.. _routes.Select(route => route.Value.Read(route.Key, now))];
        }
    }

    private static long MinuteOf(DateTimeOffset time) => time.ToUnixTimeSeconds() / 60;

    private readonly record struct Bucket(long Minute, long Requests, long Errors, long Milliseconds);

    private sealed class Tally
    {
        private readonly Bucket[] _ring = new Bucket[Minutes];

        // One broken instance must not hide among the others, nor a page among its files. No endpoint stands for the whole route.
        private Dictionary<(string? Endpoint, bool OnlyPages), VisitWindow> _windows = [];

        public RouteTotals? Last { get; set; }

        public FailingRoute? Judge(string route, DateTimeOffset now) => (
            from window in _windows
            where window.Key.Endpoint is null || Last!.Endpoints.Contains(window.Key.Endpoint)
            let hasErrors = window.Value.HasErrors(now)
            where hasErrors || window.Value.Hangs(now)
            orderby window.Key.Endpoint is null, window.Key.Endpoint
            select new FailingRoute(route, window.Key.Endpoint ?? "", Hangs: !hasErrors)).FirstOrDefault();

        public void Add(RouteTotals added, DateTimeOffset now)
        {
            var (minute, requests, errors, milliseconds) = BucketOf(MinuteOf(now));
            _ring[minute % Minutes] = new(minute, requests + added.Requests, errors + added.Errors, milliseconds + added.Milliseconds);

            // The errors of a route without an instance are another alert, or follow from a user's stop.
            bool wasServed = added.HasInstance && Last?.HasInstance != false;
            _windows = _windows.Where(window => wasServed && !window.Value.IsExpired(now)).ToDictionary();
            var groups =
                from visits in wasServed ? added.Visits : []
                from endpoint in (string?[])[visits.Endpoint, null]
                from onlyPages in visits.ArePages ? [true, false] : (bool[])[false]
                group visits by (endpoint, onlyPages);
            foreach (var visits in groups)
            {
                _windows.TryAdd(visits.Key, new());
                _windows[visits.Key].Add(visits, now);
            }
        }

        public RouteHistory Read(string route, DateTimeOffset now)
        {
            Bucket[] hour = [.. Enumerable.Range(1 - Minutes, Minutes).Select(offset => BucketOf(MinuteOf(now) + offset))];
            return new(route, Column(one => one.Requests), Column(one => one.Errors), Column(one => one.Milliseconds));

            long[] Column(Converter<Bucket, long> select) => Array.ConvertAll(hour, select);
        }

        private Bucket BucketOf(long minute)
        {
            var stored = _ring[Math.Abs(minute % Minutes)];
            return stored.Minute == minute ? stored : new(minute, 0, 0, 0);
        }
    }
}
