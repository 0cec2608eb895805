namespace Coreutil.Confd.Functions;

/// <summary>Distinct keys in byte order. Keys with the same beginning are neighbours, so a binary search finds them.</summary>
internal sealed class SortedKeys
{
    private readonly string[] _keys;

    public SortedKeys(IEnumerable<string> keys)
    {
        _keys = [.. keys];
        Array.Sort(_keys, StringComparer.Ordinal);
    }

    public IReadOnlyList<string> All => _keys;

    /// <param name="prefix">A byte string, so no key has a character above those that follow it here.</param>
    public ArraySegment<string> StartingWith(string prefix)
    {
        int first = FirstFrom(prefix);
        return new ArraySegment<string>(_keys, first, FirstFrom(prefix + char.MaxValue) - first);
    }

    /// <summary>Returns the keys in a directory, and the first key of each subdirectory. It does not read the others.</summary>
    /// <param name="directory">A path that ends with a slash.</param>
    public IEnumerable<string> OneForEachChild(string directory)
    {
        int end = FirstFrom(directory + char.MaxValue);
        for (int at = FirstFrom(directory); at < end;)
        {
            string key = _keys[at];
            yield return key;
            int slash = key.IndexOf('/', directory.Length);
            at = slash < 0 ? at + 1 : FirstFrom(key[..(slash + 1)] + char.MaxValue);
        }
    }

    private int FirstFrom(string text)
    {
        int found = Array.BinarySearch(_keys, text, StringComparer.Ordinal);
        return found < 0 ? ~found : found;
    }
}
