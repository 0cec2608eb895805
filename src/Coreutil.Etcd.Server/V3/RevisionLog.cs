namespace Coreutil.Etcd.Server.V3;

/// <summary>The change of one key. A new key has no <paramref name="Before"/>, and a deleted one has no <paramref name="After"/>.</summary>
internal readonly record struct KeyChange(long Revision, KeyEntry? Before, KeyEntry? After)
{
    private const int Overhead = 24;

    public byte[] Key => (After ?? Before)!.Key;

    /// <summary>The memory that only the history holds. <see cref="After"/> belongs to the present keys, or to a later change.</summary>
    public long Bytes => Overhead + (Before?.Bytes ?? 0);
}

/// <summary>
/// All changes since the last compaction, in their order. An object never changes what it shows, so readers need no lock. But
/// <see cref="Append"/> fills the free places of a chunk that older objects share, so it may be called only on the newest one.
/// </summary>
internal sealed class RevisionLog
{
    private const int ChunkSize = 1024;

    private readonly KeyChange[][] _chunks;

    /// <summary>The place of the first change in the first chunk.</summary>
    private readonly int _offset;

    private RevisionLog(KeyChange[][] chunks, int offset, int count, long bytes, long compacted) =>
        (_chunks, _offset, Count, Bytes, CompactedRevision) = (chunks, offset, count, bytes, compacted);

    public int Count { get; }

    public long Bytes { get; }

    /// <summary>The oldest revision that can be read and watched. -1 before the first compaction, as in upstream etcd.</summary>
    public long CompactedRevision { get; }

    public KeyChange this[int place] => _chunks[(_offset + place) / ChunkSize][(_offset + place) % ChunkSize];

    public static RevisionLog From(long compactedRevision) => new([], 0, 0, 0, compactedRevision);

    /// <summary>Returns the place of the first change of this revision or a later one, or <see cref="Count"/>.</summary>
    public int PlaceOf(long revision)
    {
        var (low, high) = (0, Count);
        while (low < high)
        {
            int middle = (low + high) / 2;
            (low, high) = this[middle].Revision < revision ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    public RevisionLog Append(ReadOnlySpan<KeyChange> changes)
    {
        var (chunks, end, bytes) = (_chunks, _offset + Count, Bytes);
        foreach (var change in changes)
        {
            if (end == chunks.Length * ChunkSize)
            {
                chunks = [.. chunks, new KeyChange[ChunkSize]];
            }

            chunks[^1][end++ % ChunkSize] = change;
            bytes += change.Bytes;
        }

        return new(chunks, _offset, end - _offset, bytes, CompactedRevision);
    }

    /// <summary>Drops the changes before the revision.</summary>
    public RevisionLog Compact(long revision)
    {
        int dropped = PlaceOf(revision);
        long freed = Enumerable.Range(0, dropped).Sum(place => this[place].Bytes);
        var (chunk, offset) = Math.DivRem(_offset + dropped, ChunkSize);
        var chunks = _chunks[chunk..];
        if (offset > 0)
        {
            // Readers of older objects still use the first chunk, so a copy lets go of the dropped values.
            chunks[0] = [.. new KeyChange[offset], .. chunks[0].AsSpan(offset)];
        }

        return new(chunks, offset, Count - dropped, Bytes - freed, revision);
    }

    /// <summary>Returns the revision whose compaction leaves at most these bytes, or else the last one.</summary>
    public long RevisionToKeep(long bytes)
    {
        int place = 0;
        for (long left = Bytes; left > bytes && place < Count - 1; place++)
        {
            left -= this[place].Bytes;
        }

        return Count == 0 ? CompactedRevision : this[place].Revision;
    }
}
