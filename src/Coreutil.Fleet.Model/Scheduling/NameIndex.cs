namespace Coreutil.Fleet.Scheduling;

/// <summary>The sorted names of units for each key, such as a machine. A key without names takes no memory.</summary>
internal sealed class NameIndex
{
    private readonly Dictionary<string, SortedSet<string>> _names = new(StringComparer.Ordinal);

    public IReadOnlyCollection<string> Of(string key) => _names.TryGetValue(key, out var names) ? names : Array.Empty<string>();

    public void Add(string key, string name)
    {
        if (!_names.TryGetValue(key, out var names))
        {
            _names[key] = names = new(StringComparer.Ordinal);
        }

        names.Add(name);
    }

    public void Remove(string key, string name)
    {
        if (_names.TryGetValue(key, out var names) && names.Remove(name) && names.Count == 0)
        {
            _names.Remove(key);
        }
    }
}
