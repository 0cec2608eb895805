using Coreutil.Etcd.Rpc;
using static Coreutil.Etcd.Rpc.Compare.Types;

namespace Coreutil.Etcd.Server.V3;

/// <summary>The condition of a transaction.</summary>
internal static class Comparison
{
    private static readonly KeyEntry _missing = new([], [], 0, 0, 0, 0);

    /// <summary>It must hold for each key of its range. A missing key has zeros as its numbers, and its value matches nothing.</summary>
    public static bool Holds(Compare compare, KeyIndex keys)
    {
        bool hasKey = false;
        foreach (var entry in keys.In(KeyRange.Of(compare.Key, compare.RangeEnd)))
        {
            if (!Holds(compare, entry))
            {
                return false;
            }

            hasKey = true;
        }

        return hasKey || (compare.Target != CompareTarget.Value && Holds(compare, _missing));
    }

    private static bool Holds(Compare compare, KeyEntry entry)
    {
        int order = compare.Target switch
        {
            CompareTarget.Version => entry.Version.CompareTo(compare.Version),
            CompareTarget.Create => entry.CreateRevision.CompareTo(compare.CreateRevision),
            CompareTarget.Mod => entry.ModRevision.CompareTo(compare.ModRevision),
            CompareTarget.Value => ByteKeys.Compare(entry.Value, compare.Value.Span),
            _ => entry.Lease.CompareTo(compare.Lease),
        };
        return compare.Result switch
        {
            CompareResult.Equal => order == 0,
            CompareResult.Greater => order > 0,
            CompareResult.Less => order < 0,
            _ => order != 0,
        };
    }
}
