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

    /// <summary>Returns an index in which the range is as it was at a readable revision. It undoes the later changes.</summary>
    public KeyIndex KeysAt(long revision, KeyRange range)
    {
        if (revision <= 0 || revision >= Revision)
        {
            return Keys;
        }

        var keys = Keys;
        var undone = new HashSet<byte[]>(ByteKeys.Comparer);
        for (int place = History.PlaceOf(revision + 1); place < History.Count; place++)
        {
            var change = History[place];
            if (!range.Contains(change.Key) || !undone.Add(change.Key))
            {
                continue;
            }

            if (change.Before is { } before)
            {
                keys = keys.With(before);
            }
            else if (keys.Find(change.Key) is not null)
            {
                keys = keys.Without(change.Key);
            }
        }

        return keys;
    }
}
