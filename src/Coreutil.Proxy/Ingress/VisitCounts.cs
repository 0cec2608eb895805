using Coreutil.Proxy.Control;
using Microsoft.AspNetCore.Http;
using Yarp.ReverseProxy.Forwarder;

namespace Coreutil.Proxy.Ingress;

/// <summary>
/// Counts what the visitors of one route get from each instance. It knows the open visits, because one that hangs has no end.
/// </summary>
internal sealed class VisitCounts(TimeProvider time)
{
    private static readonly TimeSpan _hangTimeout = TimeSpan.FromSeconds(10);

    /// <summary>A client that leaves sooner has changed its mind.</summary>
    private static readonly TimeSpan _shortestWait = TimeSpan.FromMilliseconds(500);

    /// <summary>A page is no long poll, so a visitor who leaves after this time has given up.</summary>
    private static readonly TimeSpan _pageTimeout = TimeSpan.FromSeconds(4);

    private readonly Lock _lock = new();
    private readonly LinkedList<Visit> _open = [];
    private readonly Dictionary<(string Endpoint, bool IsPage), long[]> _counts = [];

    private enum Result
    {
        Succeeded,
        Failed,
        Unanswered,
    }

    public LinkedListNode<Visit> Begin(HttpRequest request, Delivery delivery)
    {
        bool isPage = request.Headers.Accept.ToString().StartsWith("text/html,application/xhtml", StringComparison.Ordinal);
        var visit = new Visit(delivery, isPage || request.Headers.Accept == "text/html", time.GetTimestamp());
        lock (_lock)
        {
            return _open.AddLast(visit);
        }
    }

    public void End(LinkedListNode<Visit> visit, HttpContext http)
    {
        var result = Judge(visit.Value, http);
        lock (_lock)
        {
            bool wasLongOpen = visit.List is null;
            visit.List?.Remove(visit);
            bool isCounted = wasLongOpen && result == Result.Unanswered && !visit.Value.Delivery.HasResponse;
            if (result is not null && !isCounted)
            {
                Count(visit.Value, result.Value);
            }
        }
    }

    /// <summary>Returns the counts since the last call.</summary>
    public VisitTotals[] Take()
    {
        lock (_lock)
        {
            while (_open.First?.Value is { } oldest && time.GetElapsedTime(oldest.Begun) >= _hangTimeout)
            {
                _open.RemoveFirst();
                if (!oldest.Delivery.HasResponse)
                {
                    Count(oldest, Result.Unanswered);
                }
            }

            VisitTotals[] totals = [.. _counts.Select(one => TotalsOf(one.Key.Endpoint, one.Key.IsPage, one.Value))];
            _counts.Clear();
            return totals;
        }
    }

    private static VisitTotals TotalsOf(string endpoint, bool arePages, long[] counts) =>
        new(endpoint, arePages, counts[(int)Result.Succeeded], counts[(int)Result.Failed], counts[(int)Result.Unanswered]);

    /// <summary>Returns null for a visit that says nothing about the instance.</summary>
    private Result? Judge(Visit visit, HttpContext http)
    {
        if (visit.Delivery.IsStream)
        {
            return null;
        }

        var error = http.GetForwarderErrorFeature()?.Error;
        if (error == ForwarderError.ResponseBodyDestination)
        {
            return Result.Failed;
        }

        if (error is not null && (visit.Delivery.HasResponse || http.RequestAborted.IsCancellationRequested))
        {
            return error == ForwarderError.ResponseHeaders ? Result.Failed : JudgeAbandoned(visit, http.Response);
        }

        return http.Response.StatusCode >= StatusCodes.Status500InternalServerError ? Result.Failed : Result.Succeeded;
    }

    private Result? JudgeAbandoned(Visit visit, HttpResponse response)
    {
        var waited = time.GetElapsedTime(visit.Begun);
        if (waited < _shortestWait)
        {
            return null;
        }

        if (visit.Delivery.HasResponse)
        {
            // Players and downloads are left midway all day.
            bool isText = response.ContentType?.Split(';')[0] is null or "text/html" or "text/plain" or "application/json";
            return isText ? Result.Unanswered : null;
        }

        return visit.IsPage && waited >= _pageTimeout ? Result.Failed : Result.Unanswered;
    }

    private void Count(Visit visit, Result result)
    {
        var key = (visit.Delivery.Backend?.Endpoint ?? "", visit.IsPage);
        if (!_counts.TryGetValue(key, out long[]? counts))
        {
            _counts[key] = counts = new long[Enum.GetValues<Result>().Length];
        }

        counts[(int)result]++;
    }

    public readonly record struct Visit(Delivery Delivery, bool IsPage, long Begun);
}
