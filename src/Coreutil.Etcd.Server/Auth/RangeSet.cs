using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>The union of some ranges of keys.</summary>
internal sealed class RangeSet
{
    /// <summary>In their order. No two of them touch, so a range is in the set only if one of them covers it.</summary>
    private readonly List<KeyRange> _ranges = [];

    public RangeSet(IEnumerable<KeyRange> ranges)
    {
        foreach (var range in ranges.Where(range => !range.IsEmpty).OrderBy(range => range.Start, ByteKeys.Comparer))
        {
            if (_ranges is not [.., var last] || (last.End is not null && ByteKeys.Compare(last.End, range.Start) < 0))
            {
                _ranges.Add(range);
            }
            else if (!last.Covers(range))
            {
                _ranges[^1] = last with { End = range.End };
            }
        }
    }

    public static RangeSet All { get; } = new([KeyRange.All]);

    public bool Covers(KeyRange range)
    {
        foreach (var own in _ranges)
        {
            if (own.Covers(range))
            {
                return true;
            }
        }

        return false;
    }

    public bool Overlaps(KeyRange range) => _ranges.Exists(own => own.Overlaps(range));

    /// <summary>Returns how many of the keys are in the set.</summary>
    public int CountOf(KeyIndex keys) => _ranges.Sum(keys.CountIn);
}
