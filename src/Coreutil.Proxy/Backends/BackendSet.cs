namespace Coreutil.Proxy.Backends;

/// <summary>Keeps one <see cref="Backend"/> for each endpoint of the table, however many routes lead there.</summary>
internal sealed class BackendSet(Action<string> log, TimeProvider time)
{
    private Dictionary<string, Backend> _backends = [];

    public void Replace(IEnumerable<string> endpoints)
    {
        var before = _backends;
        _backends = endpoints.Distinct().ToDictionary(name => name, name => before.GetValueOrDefault(name) ?? new(name, log, time));
        foreach (var withdrawn in before.Values.Except(_backends.Values))
        {
            _ = withdrawn.CloseIfDeadAsync();
        }
    }

    public Backend[] Select(string[] endpoints) => Array.ConvertAll(endpoints, name => _backends[name]);
}
