using Coreutil.Etcd.Rpc;
using static Coreutil.Etcd.Rpc.RangeRequest.Types;

namespace Coreutil.Etcd.Server.V3;

/// <summary>Answers a range request. The filters come first, then the order, then the limit. The count ignores all three.</summary>
internal sealed class RangeQuery(V3View view, RangeRequest request)
{
    /// <summary>A query that looks at more entries or changes takes too long for a socket loop.</summary>
    private const int MostQuickSteps = 200;

    /// <summary>The arrays of a sort, for each entry.</summary>
    private const int SortOverhead = 32;

    private readonly KeyRange _range = KeyRange.Of(request.Key, request.RangeEnd);

    public bool IsQuick
    {
        get
        {
            int undone = request.Revision > 0 ? view.History.Count - view.History.PlaceOf(request.Revision + 1) : 0;
            bool endsEarly = request.CountOnly || (request.Limit is > 0 and <= MostQuickSteps && !NeedsAllKeys);
            return undone <= MostQuickSteps && (endsEarly || _range.IsOneKey || view.Keys.CountIn(_range) <= MostQuickSteps);
        }
    }

    /// <summary>The most memory that the order of the keys takes.</summary>
    public long SortBytes => IsSorted ? (long)SortOverhead * view.CountAt(request.Revision, _range) : 0;

    private bool IsSorted => request.SortTarget != SortTarget.Key || request.SortOrder == SortOrder.Descend;

    private bool HasFilter => request is not { MinModRevision: 0, MaxModRevision: 0, MinCreateRevision: 0, MaxCreateRevision: 0 };

    /// <summary>As in upstream etcd, a sort target without an order sorts only the first keys.</summary>
    private bool NeedsAllKeys =>
        HasFilter || (request.SortOrder, request.SortTarget) is not ((SortOrder.None, _) or (SortOrder.Ascend, SortTarget.Key));

    /// <summary>Fills all fields but the header. The view must allow the request's revision.</summary>
    /// <param name="lists">Takes the keys if there may be more than <paramref name="mostBuilt"/>.</param>
    public void Fill(RangeResponse response, LazyLists lists, int mostBuilt)
    {
        var all = view.EntriesAt(request.Revision, _range);
        int count = _range.IsOneKey ? all.Count() : view.CountAt(request.Revision, _range);
        response.Count = count;
        if (request.CountOnly)
        {
            return;
        }

        int limit = request.Limit > 0 ? (int)Math.Min(request.Limit, count) : count;
        var entries = NeedsAllKeys ? all.Where(IsSelected) : all.Take(limit + 1);
        response.More = count > limit && (!HasFilter || entries.Skip(limit).Any());
        var messages = Sort(entries).Take(limit).Select(entry => entry.ToMessage(hasValue: !request.KeysOnly));
        lists.Fill(response.Kvs, messages, isLong: limit > mostBuilt);
    }

    private static bool IsBetween(long revision, long minimum, long maximum) =>
        revision >= minimum && (maximum == 0 || revision <= maximum);

    private bool IsSelected(KeyEntry entry) =>
        IsBetween(entry.ModRevision, request.MinModRevision, request.MaxModRevision)
        && IsBetween(entry.CreateRevision, request.MinCreateRevision, request.MaxCreateRevision);

    private IEnumerable<KeyEntry> Sort(IEnumerable<KeyEntry> entries) => request.SortTarget switch
    {
        SortTarget.Version => SortBy(entries, entry => entry.Version, null),
        SortTarget.Create => SortBy(entries, entry => entry.CreateRevision, null),
        SortTarget.Mod => SortBy(entries, entry => entry.ModRevision, null),
        SortTarget.Value => SortBy(entries, entry => entry.Value, ByteKeys.Comparer),
        _ => request.SortOrder == SortOrder.Descend ? entries.Reverse() : entries,
    };

    private IOrderedEnumerable<KeyEntry> SortBy<T>(IEnumerable<KeyEntry> entries, Func<KeyEntry, T> field, IComparer<T>? order) =>
        request.SortOrder == SortOrder.Descend ? entries.OrderByDescending(field, order) : entries.OrderBy(field, order);
}
