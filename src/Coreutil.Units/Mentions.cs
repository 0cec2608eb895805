namespace Coreutil.Units;

/// <summary>For each word, such as that of a setting or a machine ID, the sorted names of the units that have it.</summary>
public sealed class Mentions
{
    private readonly Dictionary<string, SortedSet<string>> _names = new(StringComparer.Ordinal);

    public bool IsEmpty => _names.Count == 0;

    public IReadOnlyCollection<string> Of(string word) => _names.TryGetValue(word, out var names) ? names : Array.Empty<string>();

    /// <summary>Returns the units with a word that is a beginning of this text.</summary>
    public List<string> OfBeginnings(string text)
    {
        var found = new List<string>();
        var words = _names.GetAlternateLookup<ReadOnlySpan<char>>();
        for (int length = 0; length <= text.Length; length++)
        {
            if (words.TryGetValue(text.AsSpan(0, length), out var names))
            {
                found.AddRange(names);
            }
        }

        return found;
    }

    public void Add(string name, IEnumerable<string> words)
    {
        foreach (string word in words)
        {
            if (!_names.TryGetValue(word, out var names))
            {
                _names[word] = names = new(StringComparer.Ordinal);
            }

            names.Add(name);
        }
    }

    public void Remove(string name, IEnumerable<string> words)
    {
        foreach (string word in words)
        {
            if (_names.TryGetValue(word, out var names) && names.Remove(name) && names.Count == 0)
            {
                _names.Remove(word);
            }
        }
    }
}
