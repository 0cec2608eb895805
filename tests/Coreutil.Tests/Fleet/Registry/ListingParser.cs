using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Registry;

/// <summary>Returns what a new view would make of a listing, but parses only the keys that were written since the last one.</summary>
internal sealed class ListingParser
{
    private readonly RegistryView _view = new();
    private Dictionary<string, MirroredKey> _last = [];

    public RegistrySnapshot Parse(Dictionary<string, MirroredKey> keys)
    {
        // A view keeps the old index of a key that gets the same value again.
        foreach (var (name, _) in _last.Where(known => keys.GetValueOrDefault(known.Key) != known.Value))
        {
            _view.Remove(name, isDeliberate: false);
        }

        _last = keys;
        _view.Replace(keys);
        return _view.Snapshot();
    }
}
