namespace Coreutil.Confd.Functions;

/// <summary>Finds the few keys that a pattern can match, so that a <c>gets</c> in a loop does not read all keys in each round.</summary>
internal sealed class PatternIndex(SortedKeys keys)
{
    private const int FewKeys = 32;

    /// <summary>The keys with a certain number of names, by their name in a certain place.</summary>
    private readonly Dictionary<(int Names, int Place), Dictionary<string, string[]>> _byName = [];

    private long _handedOut;

    /// <summary>Returns keys in byte order, among which are all that match.</summary>
    public IReadOnlyCollection<string> Candidates(string pattern)
    {
        int special = pattern.AsSpan().IndexOfAny(@"*?[\");
        IReadOnlyCollection<string> fewest = keys.StartingWith(special < 0 ? pattern : pattern[..special]);
        _handedOut += fewest.Count;

        // A table costs as much as reading all keys, so none is built before that much was read. A class or an escape can match a slash.
        if (_handedOut <= keys.All.Count || pattern.AsSpan().ContainsAny('[', '\\'))
        {
            return fewest;
        }

        string[] names = pattern.Split('/');
        for (int place = names.Length - 1; place >= 0 && fewest.Count > FewKeys; place--)
        {
            if (!names[place].AsSpan().ContainsAny('*', '?'))
            {
                string[] named = Table(names.Length, place).GetValueOrDefault(names[place], []);
                fewest = named.Length < fewest.Count ? named : fewest;
            }
        }

        return fewest;
    }

    private Dictionary<string, string[]> Table(int names, int place)
    {
        if (!_byName.TryGetValue((names, place), out var table))
        {
            table = keys.All.Where(key => key.AsSpan().Count('/') == names - 1)
                .GroupBy(key => key.Split('/')[place])
                .ToDictionary(same => same.Key, same => same.ToArray());
            _byName[(names, place)] = table;
        }

        return table;
    }
}
