using Coreutil.Etcd.Rpc;
using static Coreutil.Etcd.Rpc.RangeRequest.Types;

namespace Coreutil.Etcd.Server.V3;

/// <summary>Answers a range request. The filters come first, then the order, then the limit. The count ignores all three.</summary>
internal sealed class RangeQuery(V3View view, RangeRequest request)
{
    /// <summary>A query that looks at more entries or changes takes too long for a socket loop.</summary>
    private const int MostQuickSteps = 200;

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

    private bool HasFilter => request is not { MinModRevision: 0, MaxModRevision: 0, MinCreateRevision: 0, MaxCreateRevision: 0 };

    /// <summary>As in upstream etcd, a sort target without an order sorts only the first keys.</summary>
    private bool NeedsAllKeys =>
        HasFilter || (request.SortOrder, request.SortTarget) is not ((SortOrder.None, _) or (SortOrder.Ascend, SortTarget.Key));

    /// <summary>Fills all fields but the header. The view must allow the request's revision.</summary>
    public void Fill(RangeResponse response)
    {
        var keys = view.KeysAt(request.Revision, _range);
        if (request.CountOnly)
        {
            response.Count = keys.CountIn(_range);
            return;
        }

        // One entry beyond the limit shows that there are more.
        int limit = request.Limit > 0 ? (int)Math.Min(request.Limit, int.MaxValue - 1) : int.MaxValue - 1;
        var entries = NeedsAllKeys ? keys.In(_range).Where(IsSelected) : keys.In(_range).Take(limit + 1);
        foreach (var entry in Sort(entries).Take(limit + 1))
        {
            response.More = response.Kvs.Count == limit;
            if (!response.More)
            {
                response.Kvs.Add(entry.ToMessage(hasValue: !request.KeysOnly));
            }
        }

        response.Count = response.More || HasFilter ? keys.CountIn(_range) : response.Kvs.Count;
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
