namespace Coreutil.Etcd.Server.V3;

/// <summary>A piece of the <see cref="RevisionLog"/>. A full one gets an index by key when it is first searched.</summary>
/// <param name="first">The places before this one are empty.</param>
internal sealed class ChangeChunk(int first = 0)
{
    public const int Size = 1024;

    private ushort[]? _byKey;

    public KeyChange[] Changes { get; } = new KeyChange[Size];

    /// <summary>Returns a copy without the earlier changes.</summary>
    public ChangeChunk From(int place)
    {
        var copy = new ChangeChunk(place);
        Changes.AsSpan(place).CopyTo(copy.Changes.AsSpan(place));
        return copy;
    }

    /// <summary>Returns the places of the range's changes, by key and then by place. The chunk must be full.</summary>
    public ArraySegment<ushort> Search(KeyRange range)
    {
        ushort[] byKey = _byKey ??= Sort(KeyRange.All, first, Size);
        int start = CountBefore(byKey, range.Start);
        if (start == byKey.Length || !range.Contains(Changes[byKey[start]].Key))
        {
            return ArraySegment<ushort>.Empty;
        }

        int end = range.End is null ? byKey.Length : CountBefore(byKey, range.End);
        return new(byKey, start, end - start);
    }

    /// <summary>Like <see cref="Search"/>, but for some places and without the index.</summary>
    public ushort[] Sort(KeyRange range, int start, int end)
    {
        List<ushort> places = [];
        for (int place = start; place < end; place++)
        {
            if (range.Contains(Changes[place].Key))
            {
                places.Add((ushort)place);
            }
        }

        places.Sort(Compare);
        return [.. places];
    }

    private int Compare(ushort left, ushort right)
    {
        int order = ByteKeys.Compare(Changes[left].Key, Changes[right].Key);
        return order != 0 ? order : left - right;
    }

    private int CountBefore(ushort[] byKey, byte[] key)
    {
        var (low, high) = (0, byKey.Length);
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = ByteKeys.Compare(Changes[byKey[middle]].Key, key) < 0 ? (middle + 1, high) : (low, middle);
        }

        return low;
    }
}
