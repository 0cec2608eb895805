using Coreutil.Proxy.Control;

namespace Coreutil.Proxy.Backends;

/// <summary>
/// Keeps one <see cref="Backend"/> for each endpoint, however many routes lead there. A withdrawn one stays while it has clients, so that
/// they still count when the instance comes back or stops. Not thread-safe.
/// </summary>
internal sealed class BackendSet(Action<string> log, TimeProvider time)
{
    private Dictionary<string, Backend> _backends = [];
    private HashSet<string> _serving = [];

    public string[] Drained => Find(backend => backend.Drain.IsDone);

    public string[] Settled => Find(backend => backend.Drain.IsSettled);

    public string[] FindUnreachable()
    {
        foreach (var backend in _backends.Values)
        {
            backend.InspectConnections();
        }

        return Find(backend => backend.HasFailedLately);
    }

    public void Replace(ProxyTable table)
    {
        HashSet<string> serving = [.. table.Routes.SelectMany(one => one.Instances), .. table.Ports.SelectMany(one => one.Endpoints)];
        foreach (string withdrawn in _serving.Except(serving))
        {
            _ = _backends[withdrawn].CloseIfDeadAsync();
        }

        var endpoints = serving.Union(table.Stopping.Keys).Union(table.Lingering).Union(Find(backend => backend.HasClients));
        _backends = endpoints.ToDictionary(name => name, name => _backends.GetValueOrDefault(name) ?? new(name, log, time));
        _serving = serving;
        foreach (var (endpoint, backend) in _backends)
        {
            backend.SetFrozen(table.Frozen.Contains(endpoint));
            if (table.Stopping.TryGetValue(endpoint, out var streamTimeout))
            {
                backend.Drain.Begin(streamTimeout);
            }
            else if (table.Lingering.Contains(endpoint))
            {
                backend.Drain.Linger();
            }
            else
            {
                backend.Drain.Reset();
            }
        }
    }

    public Backend[] Select(string[] endpoints) => Array.ConvertAll(endpoints, name => _backends[name]);

    private string[] Find(Func<Backend, bool> matches) => [.. _backends.Where(one => matches(one.Value)).Select(one => one.Key)];
}
