using Coreutil.Etcd.Rpc;

namespace Coreutil.Etcd.Server.V3;

/// <summary>The keys at one revision as the v3 API shows them, with their leases and their history. It is immutable.</summary>
internal sealed record V3View(long Revision, KeyIndex Keys, LeaseTable Leases, RevisionLog History)
{
    /// <summary>More than a cluster writes between a backup and its loss.</summary>
    private const long RestoreStep = 1_000_000_000;

    /// <summary>The approximate memory beside the tree of the v2 API, without the history.</summary>
    public long Bytes => Keys.Bytes + Leases.Bytes;

    /// <summary>
    /// Returns the view for a cluster that is made from older data. Clients may have seen later revisions with other content, so all their
    /// revisions count as compacted, which makes them read again.
    /// </summary>
    public V3View AfterRestore() => this with { Revision = Revision + RestoreStep, History = RevisionLog.From(Revision + RestoreStep) };

    /// <param name="revision">0 or less means the present one.</param>
    public RpcError? RefuseRead(long revision)
    {
        if (revision > Revision)
        {
            return V3Errors.FutureRevision;
        }

        return revision > 0 && revision < History.CompactedRevision ? V3Errors.Compacted : null;
    }

    /// <summary>Returns the range as it was at a readable revision. Only the entries that are taken cost time.</summary>
    public IEnumerable<KeyEntry> EntriesAt(long revision, KeyRange range) =>
        IsPresent(revision) ? Keys.In(range) : Undo(Keys.In(range), History.FirstChangesIn(range, History.PlaceOf(revision + 1)));

    public int CountAt(long revision, KeyRange range)
    {
        int count = Keys.CountIn(range);
        for (int place = IsPresent(revision) ? History.Count : History.PlaceOf(revision + 1); place < History.Count; place++)
        {
            var change = History[place];
            if ((change.Before is null || change.After is null) && range.Contains(change.Key))
            {
                count += change.After is null ? 1 : -1;
            }
        }

        return count;
    }

    /// <summary>Both sequences are in the order of their keys.</summary>
    private static IEnumerable<KeyEntry> Undo(IEnumerable<KeyEntry> present, IEnumerable<KeyChange> changes)
    {
        using var entries = present.GetEnumerator();
        bool hasEntry = entries.MoveNext();
        foreach (var change in changes)
        {
            for (; hasEntry && ByteKeys.Compare(entries.Current.Key, change.Key) is <= 0 and var order; hasEntry = entries.MoveNext())
            {
                if (order < 0)
                {
                    yield return entries.Current;
                }
            }

            if (change.Before is { } before)
            {
                yield return before;
            }
        }

        for (; hasEntry; hasEntry = entries.MoveNext())
        {
            yield return entries.Current;
        }
    }

    private bool IsPresent(long revision) => revision <= 0 || revision >= Revision;
}
