using Coreutil.Confd.Templates;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Functions;

/// <summary>
/// The keys that a template can read: a flat map without directories, in byte order (confd.md §5). Texts are byte strings (<see cref="GoText"/>).
/// </summary>
internal sealed class KeyMap
{
    private readonly Dictionary<string, string> _values;
    private readonly SortedKeys _keys;
    private readonly PatternIndex _index;

    private KeyMap(Dictionary<string, string> values)
    {
        _values = values;
        _keys = new SortedKeys(values.Keys);
        _index = new PatternIndex(_keys);
    }

    /// <summary>
    /// Creates the map from pairs of byte strings, and removes <paramref name="prefix"/> from each key. As in upstream confd, the prefix is compared as text. A
    /// key that does not start with it stays unchanged.
    /// </summary>
    public static KeyMap Create(IEnumerable<KeyValuePair<string, string>> pairs, string prefix)
    {
        string start = GoText.FromUtf16(prefix);
        var values = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var (key, value) in pairs)
        {
            string rest = key.StartsWith(start, StringComparison.Ordinal) ? key[start.Length..] : key;
            values[GoPath.Join("/", rest)] = value;
        }

        return new KeyMap(values);
    }

    public bool Contains(string key) => _values.ContainsKey(key);

    public string Get(string key) =>
        _values.TryGetValue(key, out string? value) ? value : throw new FunctionException($"key does not exist: {key}") { IsMissingKey = true };

    /// <summary>Returns the value, even an empty one. If the key does not exist, it returns the first default. Further defaults are ignored.</summary>
    public string GetOr(string key, IReadOnlyList<string> defaults) =>
        _values.TryGetValue(key, out string? value) ? value : defaults.Count > 0 ? defaults[0] : Get(key);

    public IEnumerable<KeyPair> Match(string pattern) => Matching(pattern).Select(key => new KeyPair(key, _values[key]));

    /// <summary>Returns the matching values, sorted by value and not by key.</summary>
    public IEnumerable<string> MatchValues(string pattern) => Matching(pattern).Select(key => _values[key]).Order(StringComparer.Ordinal);

    /// <summary>
    /// Returns the names of the children of <paramref name="directory"/>. If the path is itself a key, its own name is included. The path is split like in
    /// upstream confd. "/" therefore has two empty parts and lists only top-level keys.
    /// </summary>
    public IEnumerable<string> List(string directory)
    {
        string[] wanted = Terms(directory);
        return Names(directory, key =>
            key == directory ? GoPath.Base(key) : IsBelow(wanted, ParentTerms(key)) ? Below(key, directory) : null);
    }

    /// <summary>
    /// Returns the names of the children that have children. Only keys that start with the exact text of <paramref name="directory"/> are considered.
    /// </summary>
    public IEnumerable<string> ListDirectories(string directory)
    {
        string[] wanted = Terms(directory);
        return Names(directory, key =>
        {
            string[] parent = ParentTerms(key);
            bool isInSubdirectory = parent.Length > wanted.Length && IsBelow(wanted, parent);
            return isInSubdirectory && key.StartsWith(directory, StringComparison.Ordinal) ? parent[wanted.Length] : null;
        });
    }

    /// <summary>Upstream confd tries the pattern on every key, so a bad pattern is an error unless there are no keys at all.</summary>
    private IEnumerable<string> Matching(string pattern) => _values.Count > 0 && GoPath.Match(pattern, "") is null
        ? throw new FunctionException(GoPath.BadPattern)
        : _index.Candidates(pattern).Where(key => GoPath.Match(pattern, key) == true);

    /// <summary>Only the directory itself and the keys below it can give a name, and all keys of a subdirectory give the same.</summary>
    private SortedSet<string> Names(string directory, Func<string, string?> nameOf)
    {
        string clean = GoPath.Clean(directory);
        var keys = _keys.OneForEachChild(clean.TrimEnd('/') + "/");
        return new((Contains(clean) ? keys.Append(clean) : keys).Select(nameOf).OfType<string>(), StringComparer.Ordinal);
    }

    private static bool IsBelow(string[] directory, string[] path) => path.AsSpan().StartsWith(directory);

    private static string[] ParentTerms(string key) => Terms(GoPath.Directory(key));

    private static string[] Terms(string path) => GoPath.Clean(path).Split('/');

    /// <summary>
    /// Returns the name below the directory. The directory is removed as text. If it is not a normalised path, the key's first name is returned.
    /// </summary>
    private static string Below(string key, string directory)
    {
        string rest = key.StartsWith(directory, StringComparison.Ordinal) ? key[directory.Length..] : key;
        return (rest.StartsWith('/') ? rest[1..] : rest).Split('/')[0];
    }
}
