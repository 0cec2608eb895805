namespace Coreutil.Etcd.Server.V3;

/// <summary>The changes that a watch has taken. No revision is split, so they can be all keys of the store, and are not copied.</summary>
/// <param name="Start">The place of the first change in the history.</param>
/// <param name="End">The place after the last one.</param>
/// <param name="Revision">The watch has all its changes through this revision.</param>
internal sealed record WatchBatch(RevisionLog History, KeyRange Range, int Start, int End, int Count, long Revision)
{
    /// <summary>A batch ends with the revision that reaches this size.</summary>
    private const int BatchBytes = 256 << 10;

    /// <summary>Not 0 if the history no longer has the watch's next revision.</summary>
    public long CompactedRevision { get; private init; }

    public IEnumerable<int> Places => History.PlacesIn(Range, Start, End);

    public IEnumerable<KeyChange> Changes => Places.Select(place => History[place]);

    public static WatchBatch Of(V3View view, KeyRange range, long firstRevision)
    {
        var history = view.History;
        if (firstRevision < history.CompactedRevision)
        {
            return new(history, range, 0, 0, 0, view.Revision) { CompactedRevision = history.CompactedRevision };
        }

        var (start, end, count, bytes) = (0, 0, 0, 0L);
        foreach (int place in history.PlacesIn(range, history.PlaceOf(firstRevision), history.Count))
        {
            var change = history[place];
            if (bytes >= BatchBytes && change.Revision > history[end - 1].Revision)
            {
                return new(history, range, start, end, count, change.Revision - 1);
            }

            start = count == 0 ? place : start;
            end = place + 1;
            count++;
            bytes += change.Bytes + (change.After?.Bytes ?? 0);
        }

        return new(history, range, start, end, count, view.Revision);
    }
}
