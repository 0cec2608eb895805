using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>
/// The answer of a transaction, whose keys are not read yet. Only the member with the client reads them, and outside the consensus loop.
/// </summary>
/// <param name="deletes">The deletes that return their keys.</param>
internal sealed class TxnAnswer(
    TxnResponse response,
    long revision,
    List<(RangeQuery Query, RangeResponse Response)> ranges,
    List<(IEnumerable<KeyEntry> Entries, DeleteRangeResponse Response)> deletes)
{
    private const int MostQuickRanges = 4;

    /// <summary>The most keys that get their messages before the answer is sent.</summary>
    private const int MostBuilt = 256;

    public long Revision => revision;

    /// <inheritdoc cref="RangeQuery.IsQuick"/>
    public bool IsQuick => ranges.Count <= MostQuickRanges && ranges.TrueForAll(range => range.Query.IsQuick);

    /// <summary>Only one range is sorted at a time.</summary>
    public long SortBytes => ranges.Select(range => range.Query.SortBytes).DefaultIfEmpty().Max();

    /// <summary>Reads the short lists of keys, and leaves the long ones to <paramref name="lists"/>. Call it once.</summary>
    public TxnResponse Complete(LazyLists lists)
    {
        int mostBuilt = MostBuilt / Math.Clamp(ranges.Count + deletes.Count, 1, MostBuilt);
        foreach (var (query, range) in ranges)
        {
            query.Fill(range, lists, mostBuilt);
        }

        foreach (var (entries, delete) in deletes)
        {
            lists.Fill(delete.PrevKvs, entries.Select(entry => entry.ToMessage()), isLong: delete.Deleted > mostBuilt);
        }

        return response;
    }
}
