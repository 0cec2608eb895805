namespace Coreutil.Etcd.Server.V3;

/// <summary>
/// Entries in the order of their keys, as an immutable B+ tree. A change copies one page on each level. Each page knows how many entries
/// are below it, so the size of a range takes logarithmic time. Pages are never merged, and an empty one is dropped.
/// </summary>
internal sealed class KeyIndex
{
    private const int PageSize = 24;

    /// <summary>A leaf has only entries. Every other page has only pages.</summary>
    private readonly KeyEntry[] _entries = [];
    private readonly KeyIndex[] _pages = [];
    private readonly byte[] _firstKey;

    private KeyIndex(KeyEntry[] entries, long bytes) =>
        (_entries, _firstKey, Count, Bytes) = (entries, entries.Length > 0 ? entries[0].Key : [], entries.Length, bytes);

    private KeyIndex(KeyIndex[] pages, int count, long bytes) =>
        (_pages, _firstKey, Count, Bytes) = (pages, pages.Length > 0 ? pages[0]._firstKey : [], count, bytes);

    public static KeyIndex Empty { get; } = Leaf([]);

    public int Count { get; }

    /// <summary>The sum of <see cref="KeyEntry.OwnBytes"/>.</summary>
    public long Bytes { get; }

    private bool IsLeaf => _pages.Length == 0;

    private int Width => IsLeaf ? _entries.Length : _pages.Length;

    /// <param name="sorted">Entries with different keys, in their order.</param>
    public static KeyIndex Of(IEnumerable<KeyEntry> sorted)
    {
        KeyIndex[] level = [.. sorted.Chunk(PageSize).Select(Leaf)];
        while (level.Length > 1)
        {
            level = [.. level.Chunk(PageSize).Select(Above)];
        }

        return level.Length == 0 ? Empty : level[0];
    }

    public KeyEntry? Find(ReadOnlySpan<byte> key)
    {
        var page = this;
        while (!page.IsLeaf)
        {
            page = page._pages[page.PageOf(key)];
        }

        int place = page.Search(key);
        return place < 0 ? null : page._entries[place];
    }

    public int CountIn(KeyRange range) => Math.Max(0, CountBefore(range.End) - CountBefore(range.Start));

    public IEnumerable<KeyEntry> In(KeyRange range)
    {
        if (!range.IsOneKey)
        {
            return Between(CountBefore(range.Start), CountBefore(range.End));
        }

        return Find(range.Start) is { } only ? [only] : [];
    }

    /// <summary>Adds the entry, or replaces the one with its key.</summary>
    public KeyIndex With(KeyEntry entry)
    {
        var root = Put(entry);
        return root.Width > PageSize ? Above(root.Halves()) : root;
    }

    /// <summary>The key must exist.</summary>
    public KeyIndex Without(ReadOnlySpan<byte> key)
    {
        // Only the root gives way to its single page, so that all leaves keep the same depth.
        var root = Remove(key);
        while (root._pages is [var only])
        {
            root = only;
        }

        return root;
    }

    private static KeyIndex Leaf(KeyEntry[] entries) => new(entries, entries.Sum(entry => entry.OwnBytes));

    private static KeyIndex Above(KeyIndex[] pages) => new(pages, pages.Sum(page => page.Count), pages.Sum(page => page.Bytes));

    private static T[] Spliced<T>(T[] items, int place, int removed, params ReadOnlySpan<T> added) =>
        [.. items.AsSpan(0, place), .. added, .. items.AsSpan(place + removed)];

    /// <param name="key">Null sorts after all keys.</param>
    private int CountBefore(byte[]? key)
    {
        if (key is null)
        {
            return Count;
        }

        var (page, count) = (this, 0);
        while (!page.IsLeaf)
        {
            int place = page.PageOf(key);
            foreach (var earlier in page._pages.AsSpan(0, place))
            {
                count += earlier.Count;
            }

            page = page._pages[place];
        }

        int found = page.Search(key);
        return count + (found < 0 ? ~found : found);
    }

    private IEnumerable<KeyEntry> Between(int position, int end)
    {
        while (position < end)
        {
            var (leaf, place) = LeafAt(position);
            for (; place < leaf.Count && position < end; place++, position++)
            {
                yield return leaf._entries[place];
            }
        }
    }

    private (KeyIndex Leaf, int Place) LeafAt(int position)
    {
        var page = this;
        while (!page.IsLeaf)
        {
            int place = 0;
            for (; position >= page._pages[place].Count; place++)
            {
                position -= page._pages[place].Count;
            }

            page = page._pages[place];
        }

        return (page, position);
    }

    /// <summary>The result may be too wide by one. The caller splits it then.</summary>
    private KeyIndex Put(KeyEntry entry)
    {
        if (IsLeaf)
        {
            int found = Search(entry.Key);
            return found >= 0
                ? new(Spliced(_entries, found, 1, entry), Bytes + entry.OwnBytes - _entries[found].OwnBytes)
                : new(Spliced(_entries, ~found, 0, entry), Bytes + entry.OwnBytes);
        }

        int place = PageOf(entry.Key);
        var page = _pages[place].Put(entry);
        return page.Width > PageSize ? Above(Spliced(_pages, place, 1, page.Halves())) : WithPage(place, page);
    }

    private KeyIndex Remove(ReadOnlySpan<byte> key)
    {
        if (IsLeaf)
        {
            int gone = Search(key);
            return new(Spliced(_entries, gone, 1), Bytes - _entries[gone].OwnBytes);
        }

        int place = PageOf(key);
        var page = _pages[place].Remove(key);
        return page.Count == 0 ? Above(Spliced(_pages, place, 1)) : WithPage(place, page);
    }

    private KeyIndex WithPage(int place, KeyIndex page) =>
        new(Spliced(_pages, place, 1, page), Count + page.Count - _pages[place].Count, Bytes + page.Bytes - _pages[place].Bytes);

    private KeyIndex[] Halves()
    {
        const int Half = PageSize / 2;
        return IsLeaf ? [Leaf(_entries[..Half]), Leaf(_entries[Half..])] : [Above(_pages[..Half]), Above(_pages[Half..])];
    }

    private int PageOf(ReadOnlySpan<byte> key)
    {
        int place = Search(key);
        return place >= 0 ? place : Math.Max(~place - 1, 0);
    }

    /// <summary>Returns the place of the entry or page that begins with the key, or the complement of the place where it belongs.</summary>
    private int Search(ReadOnlySpan<byte> key)
    {
        var (low, high) = (0, Width);
        while (low < high)
        {
            int middle = (low + high) / 2;
            int order = ByteKeys.Compare(key, IsLeaf ? _entries[middle].Key : _pages[middle]._firstKey);
            if (order == 0)
            {
                return middle;
            }

            (low, high) = order < 0 ? (low, middle) : (middle + 1, high);
        }

        return ~low;
    }
}
