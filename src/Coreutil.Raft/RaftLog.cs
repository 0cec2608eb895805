using System.Collections.Immutable;
using System.Runtime.InteropServices;

namespace Coreutil.Raft;

/// <summary>The entries in memory. Older ones were compacted. The entries are consecutive, and their terms never fall.</summary>
internal sealed class RaftLog(LogPosition start, TermHistory terms)
{
    private readonly List<Entry> _entries = [];
    private (ulong After, ulong Through, ImmutableArray<Entry> Entries) _lastSlice = (0, 0, []);

    /// <summary>The position of the last compacted entry.</summary>
    public LogPosition Start { get; private set; } = start;

    public LogPosition Last => _entries.Count > 0 ? _entries[^1].Position : Start;

    /// <summary>The terms of the entries, also of the compacted ones.</summary>
    public TermHistory Terms { get; private set; } = terms.Through(start);

    public void Append(Entry entry)
    {
        if (entry.Index != Last.Index + 1 || entry.Term < Last.Term)
        {
            throw new RaftException($"entry {entry.Index} of term {entry.Term} cannot follow entry {Last.Index} of term {Last.Term}");
        }

        if (entry.Term != Last.Term)
        {
            Terms = Terms.With(entry.Position);
        }

        _entries.Add(entry);
    }

    public Entry this[ulong index] => _entries[(int)(index - Start.Index - 1)];

    /// <summary>The term of an entry. Null if the entry is compacted or does not exist.</summary>
    public ulong? TermAt(ulong index) =>
        index == Start.Index ? Start.Term : index < Start.Index || index > Last.Index ? null : this[index].Term;

    public bool Has(LogPosition position) => TermAt(position.Index) == position.Term;

    /// <summary>The entries after <paramref name="after"/>, up to and including <paramref name="through"/>.</summary>
    public ImmutableArray<Entry> Slice(ulong after, ulong through)
    {
        if (through <= after)
        {
            return [];
        }

        if (after < Start.Index || through > Last.Index)
        {
            throw new RaftException($"entries {after + 1}..{through} are not held; the log has {Start.Index + 1}..{Last.Index}");
        }

        // The disk and all followers get the same entries, so keep the last array and use it again.
        if (_lastSlice.After != after || _lastSlice.Through != through)
        {
            _lastSlice = (after, through, ImmutableArray.Create(CollectionsMarshal.AsSpan(_entries).Slice((int)(after - Start.Index), (int)(through - after))));
        }

        return _lastSlice.Entries;
    }

    /// <summary>The entries after <paramref name="after"/> that fit into <paramref name="maximumBytes"/>. At least one, if there is one.</summary>
    public ImmutableArray<Entry> SliceOfBytes(ulong after, long maximumBytes)
    {
        ulong through = after;
        long bytes = 0;
        while (through < Last.Index)
        {
            bytes += this[through + 1].Size;
            if (bytes > maximumBytes && through > after)
            {
                break;
            }

            through++;
        }

        return Slice(after, through);
    }

    /// <summary>
    /// The last position at or before <paramref name="index"/> where two logs may agree: the entry there has at most <paramref name="term"/> as its term. This
    /// skips whole terms (Raft §5.3).
    /// </summary>
    public LogPosition LastPossibleMatch(ulong index, ulong term)
    {
        index = Math.Min(index, Last.Index);
        while (index > Start.Index && this[index].Term > term)
        {
            index--;
        }

        return new LogPosition(TermAt(index) ?? 0, index);
    }

    /// <summary>Drops the entries from <paramref name="index"/> on, because the leader has different ones.</summary>
    public void TruncateFrom(ulong index)
    {
        int kept = (int)(index - Start.Index - 1);
        _entries.RemoveRange(kept, _entries.Count - kept);
        _lastSlice = (0, 0, []);
        Terms = Terms.Through(Last);
    }

    /// <summary>
    /// The last entry that can be compacted. The entries after <paramref name="wanted"/> and up to <paramref name="through"/> stay, the newest first, as far as
    /// they fit into <paramref name="maximumBytes"/>.
    /// </summary>
    public ulong KeepingBytes(ulong through, ulong wanted, long maximumBytes)
    {
        long bytes = 0;
        while (through > Math.Max(wanted, Start.Index) && (bytes += this[through].Size) <= maximumBytes)
        {
            through--;
        }

        return through;
    }

    /// <summary>Removes the entries up to <paramref name="index"/> from memory.</summary>
    public void CompactThrough(ulong index)
    {
        index = Math.Min(index, Last.Index);
        if (index > Start.Index)
        {
            var position = this[index].Position;
            _entries.RemoveRange(0, (int)(index - Start.Index));
            _lastSlice = (0, 0, []);
            Start = position;
        }
    }

    /// <summary>Removes all entries after a snapshot was installed.</summary>
    public void Reset(LogPosition start, TermHistory terms)
    {
        _entries.Clear();
        _lastSlice = (0, 0, []);
        Start = start;
        Terms = terms.Through(start);
    }
}
