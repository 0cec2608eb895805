namespace Coreutil.Etcd.Server.V2;

/// <summary>A key as its components. The text form has one leading slash and none at the end. The root is <c>/</c>.</summary>
internal readonly struct KeyPath
{
    /// <summary>A limit of coreutil's etcd. The tree is walked recursively, and deeper keys could overflow the stack.</summary>
    public const int MaximumDepth = 255;

    private readonly string[] _components;

    private KeyPath(string[] components, string text) => (_components, Text) = (components, text);

    public static KeyPath Parse(string key)
    {
        var rest = key.AsSpan();
        if (rest is not ['/', .., not '/'] || rest.Contains("//", StringComparison.Ordinal))
        {
            string[] names = key.Split('/', StringSplitOptions.RemoveEmptyEntries);
            return new(names, "/" + string.Join('/', names));
        }

        // Nearly all keys have the text form already. They need no second array and no second text.
        string[] components = new string[rest.Count('/')];
        for (int place = components.Length - 1; place >= 0; place--)
        {
            int slash = rest.LastIndexOf('/');
            components[place] = new string(rest[(slash + 1)..]);
            rest = rest[..slash];
        }

        return new(components, key);
    }

    public bool IsRoot => _components.Length == 0;

    public int Length => _components.Length;

    public ReadOnlySpan<string> Components => _components;

    public string Text { get; }

    /// <summary>Whether this is <paramref name="key"/> or a key below it.</summary>
    public bool IsBelow(KeyPath key) => Components.StartsWith(key.Components);

    public KeyPath Child(string name) => new([.. _components, name], Join(Text, name));

    /// <summary>The key of the first <paramref name="count"/> components.</summary>
    public string Prefix(int count) => "/" + string.Join('/', _components, 0, count);

    public static string Join(string directory, string name) => directory == "/" ? "/" + name : $"{directory}/{name}";

    /// <summary>A component that starts with an underscore hides itself and all below it from listings (etcd.md §1.7).</summary>
    public static bool IsHidden(string name) => name.StartsWith('_');

    /// <summary>Whether <paramref name="key"/> is hidden from a watcher of <paramref name="watched"/>, a directory above it.</summary>
    public static bool IsHiddenBelow(ReadOnlySpan<char> watched, string key) =>
        key.AsSpan(watched is "/" ? 0 : Math.Min(watched.Length, key.Length)).Contains("/_", StringComparison.Ordinal);
}
