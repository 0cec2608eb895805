using Coreutil.Core.Tasks;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Proxy;

/// <summary>
/// Finds the members that are frozen, cut off or out of disk space. They accept a request and then stay silent, and the clients of a proxy
/// cannot choose another member themselves. The requests at such a member are aborted and not sent again, because it may still apply them.
/// </summary>
internal sealed partial class StuckEndpoints(HttpMessageInvoker http, TimeProvider time, ILogger logger)
{
    /// <summary>With both times, a fleetd behind the proxy gets another member before its registration expires.</summary>
    public static readonly TimeSpan Period = TimeSpan.FromSeconds(7);

    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(4);

    private readonly Lock _lock = new();
    private readonly HashSet<Visit> _open = [];
    private readonly HashSet<string> _used = new(StringComparer.Ordinal);
    private volatile string[] _stuck = [];

    /// <summary>Keeps the order, but puts the stuck endpoints last.</summary>
    public IEnumerable<string> Rank(IEnumerable<string> endpoints) =>
        _stuck is { Length: > 0 } stuck ? endpoints.OrderBy(stuck.Contains) : endpoints;

    /// <summary>Notes that a request is at the endpoint, until the result is disposed of.</summary>
    public IDisposable Enter(string endpoint, Action abort)
    {
        var visit = new Visit(this, endpoint, abort);
        lock (_lock)
        {
            _open.Add(visit);
            _used.Add(endpoint);
        }

        return visit;
    }

    /// <summary>Checks the endpoints that were used since the last check, and those that were stuck. An idle proxy sends nothing.</summary>
    /// <param name="available">All endpoints that the proxy may use.</param>
    /// <param name="cancel">Ends the check.</param>
    public async Task CheckAsync(IReadOnlyCollection<string> available, CancellationToken cancel)
    {
        string[] suspects;
        lock (_lock)
        {
            suspects = [.. _used.Union(_open.Select(visit => visit.Endpoint)).Union(_stuck.Intersect(available))];
            _used.Clear();
        }

        string[] unhealthy = await FindUnhealthyAsync(suspects, cancel);
        string[] news = [.. unhealthy.Except(_stuck)];
        string[] others = [.. available.Except(unhealthy)];

        // Without a healthy member, as during an election, the requests are as good where they are.
        if (news.Length > 0 && (await FindUnhealthyAsync(others, cancel)).Length == others.Length)
        {
            return;
        }

        _stuck = unhealthy;
        Array.ForEach(news, Leave);
    }

    private void Leave(string endpoint)
    {
        LogStuck(logger, endpoint);

        // The lock keeps a request from ending meanwhile, because its context may then serve the next one.
        lock (_lock)
        {
            foreach (var visit in _open.Where(visit => visit.Endpoint == endpoint).ToArray())
            {
                visit.Abort();
            }
        }
    }

    private async Task<string[]> FindUnhealthyAsync(string[] endpoints, CancellationToken cancel)
    {
        bool[] results = await Task.WhenAll(endpoints.Select(endpoint => IsHealthyAsync(endpoint, cancel)));
        return [.. endpoints.Where((_, number) => !results[number])];
    }

    /// <summary>A server without the path, or with a password on it, has at least answered.</summary>
    private async Task<bool> IsHealthyAsync(string endpoint, CancellationToken cancel)
    {
        using var deadline = new Deadline(Patience, time, cancel);
        try
        {
            using var request = new HttpRequestMessage(HttpMethod.Get, $"{endpoint.TrimEnd('/')}/health");
            using var answer = await http.SendAsync(request, deadline.Token);
            return (int)answer.StatusCode < 500;
        }
        catch (Exception failure) when (failure is HttpRequestException or IOException or OperationCanceledException)
        {
            cancel.ThrowIfCancellationRequested();
            return false;
        }
    }

    [LoggerMessage(
        EventId = 62, Level = LogLevel.Warning,
        Message = "proxy: {Endpoint} is not healthy, so its open requests are ended, and new ones go to other members")]
    private static partial void LogStuck(ILogger logger, string endpoint);

    private sealed class Visit(StuckEndpoints owner, string endpoint, Action abort) : IDisposable
    {
        public string Endpoint => endpoint;

        public void Abort() => abort();

        public void Dispose()
        {
            lock (owner._lock)
            {
                owner._open.Remove(this);
            }
        }
    }
}
