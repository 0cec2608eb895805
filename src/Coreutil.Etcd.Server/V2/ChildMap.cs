using System.Collections;

namespace Coreutil.Etcd.Server.V2;

/// <summary>
/// The children of a directory in the order of their names, as an immutable B+ tree. A change copies one page on each level and shares all other pages. Pages
/// are never merged. An empty page is dropped.
/// </summary>
internal sealed class ChildMap : IReadOnlyCollection<(string Name, StoreNode Node)>
{
    private const int PageSize = 24;

    /// <summary>The name of each node, or the first name of each page.</summary>
    private readonly string[] _names;

    /// <summary>A leaf has only nodes. Every other page has only pages.</summary>
    private readonly StoreNode[] _nodes = [];
    private readonly ChildMap[] _pages = [];

    private ChildMap(string[] names, StoreNode[] nodes) => (_names, _nodes, Count) = (names, nodes, nodes.Length);

    private ChildMap(string[] names, ChildMap[] pages, int count) => (_names, _pages, Count) = (names, pages, count);

    public static ChildMap Empty { get; } = new([], []);

    public int Count { get; }

    public bool IsEmpty => Count == 0;

    public IEnumerable<string> Names => this.Select(child => child.Name);

    private bool IsLeaf => _pages.Length == 0;

    public StoreNode? Find(string name)
    {
        var page = this;
        while (!page.IsLeaf)
        {
            page = page._pages[page.PageOf(name)];
        }

        int place = page.Search(name);
        return place < 0 ? null : page._nodes[place];
    }

    /// <summary>The last name that sorts before <paramref name="limit"/>, or null.</summary>
    public string? LastNameBefore(string limit)
    {
        int found = Search(limit);
        int place = (found >= 0 ? found : ~found) - 1;
        if (place < 0)
        {
            return null;
        }

        return IsLeaf ? _names[place] : _pages[place].LastNameBefore(limit);
    }

    public ChildMap With(string name, StoreNode node)
    {
        var root = Put(name, node);
        return root._names.Length > PageSize ? Above(root.Halves()) : root;
    }

    /// <summary>The name must exist.</summary>
    public ChildMap Without(string name)
    {
        // Only the root gives way to its single page, so that all leaves keep the same depth.
        var root = Remove(name);
        while (root._pages is [var only])
        {
            root = only;
        }

        return root;
    }

    public IEnumerator<(string Name, StoreNode Node)> GetEnumerator()
    {
        foreach (var leaf in Leaves())
        {
            for (int place = 0; place < leaf.Count; place++)
            {
                yield return (leaf._names[place], leaf._nodes[place]);
            }
        }
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    private IEnumerable<ChildMap> Leaves() => IsLeaf ? [this] : _pages.SelectMany(page => page.Leaves());

    /// <summary>The result may have one name too many. The caller splits it then.</summary>
    private ChildMap Put(string name, StoreNode node)
    {
        if (IsLeaf)
        {
            int found = Search(name);
            return found >= 0 ? new(_names, Spliced(_nodes, found, 1, node)) : new(Spliced(_names, ~found, 0, name), Spliced(_nodes, ~found, 0, node));
        }

        int place = PageOf(name);
        var page = _pages[place].Put(name, node);
        return page._names.Length > PageSize ? Above(Spliced(_pages, place, 1, page.Halves())) : WithPage(place, page);
    }

    private ChildMap Remove(string name)
    {
        if (IsLeaf)
        {
            int gone = Search(name);
            return new(Spliced(_names, gone, 1), Spliced(_nodes, gone, 1));
        }

        int place = PageOf(name);
        var page = _pages[place].Remove(name);
        return page.IsEmpty ? Above(Spliced(_pages, place, 1)) : WithPage(place, page);
    }

    private ChildMap WithPage(int place, ChildMap page) => new(
        _names[place] == page._names[0] ? _names : Spliced(_names, place, 1, page._names[0]), Spliced(_pages, place, 1, page), Count + page.Count - _pages[place].Count);

    private ChildMap[] Halves()
    {
        const int Half = PageSize / 2;
        return IsLeaf ? [new(_names[..Half], _nodes[..Half]), new(_names[Half..], _nodes[Half..])] : [Above(_pages[..Half]), Above(_pages[Half..])];
    }

    private int PageOf(string name) => Search(name) is var place && place >= 0 ? place : Math.Max(~place - 1, 0);

    /// <summary>The place of a name, or the complement of the place where it belongs. Array.BinarySearch would make an interface call for each step.</summary>
    private int Search(string name)
    {
        var (low, high) = (0, _names.Length);
        while (low < high)
        {
            int middle = (low + high) / 2;
            int order = KeyOrder.Compare(name, _names[middle]);
            if (order == 0)
            {
                return middle;
            }

            (low, high) = order < 0 ? (low, middle) : (middle + 1, high);
        }

        return ~low;
    }

    private static ChildMap Above(ChildMap[] pages) => new(Array.ConvertAll(pages, page => page._names[0]), pages, pages.Sum(page => page.Count));

    private static T[] Spliced<T>(T[] items, int place, int removed, params ReadOnlySpan<T> added) => [.. items.AsSpan(0, place), .. added, .. items.AsSpan(place + removed)];
}
