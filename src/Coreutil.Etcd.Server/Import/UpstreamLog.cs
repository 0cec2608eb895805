using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Import;

/// <summary>An entry of upstream etcd's log, and the place of its record.</summary>
internal sealed record UpstreamEntry(LogPosition Position, ulong Type, ReadOnlyMemory<byte> Data, UpstreamSegment Segment, int Offset);

/// <summary>The part of upstream etcd's log that follows a snapshot.</summary>
internal sealed class UpstreamLog
{
    private readonly List<UpstreamEntry> _entries = [];
    private readonly LogPosition _start;
    private bool _hasStart;
    private ulong _commit;

    private UpstreamLog(LogPosition start) => _start = start;

    /// <summary>The member that has written the log. A backup has an ID that belongs to no member.</summary>
    public ulong Member { get; private set; }

    /// <summary>The place of an incomplete record at the end, or null.</summary>
    public (string Path, int Offset)? Torn { get; private set; }

    public IEnumerable<UpstreamEntry> Committed => _entries.Where(entry => entry.Position.Index <= _commit);

    public IEnumerable<UpstreamEntry> Uncommitted => _entries.Where(entry => entry.Position.Index > _commit);

    public LogPosition LastCommitted => Committed.LastOrDefault()?.Position ?? _start;

    /// <param name="segments">All segments. Those that the snapshot covers are not read, so their damage does not matter.</param>
    /// <param name="start">The position of the snapshot, or 0 without one.</param>
    /// <exception cref="IOException">The log is damaged or incomplete.</exception>
    public static UpstreamLog Read(UpstreamSegment[] segments, LogPosition start)
    {
        int first = Array.FindLastIndex(segments, segment => segment.FirstIndex <= start.Index);
        if (first < 0)
        {
            throw Incomplete($"{segments[0].Path} begins at entry {segments[0].FirstIndex}, and no snapshot covers the entries before it");
        }

        var log = new UpstreamLog(start);
        uint crc = 0;
        for (int place = first; place < segments.Length; place++)
        {
            var segment = segments[place];
            if (place > first && segment.Sequence != segments[place - 1].Sequence + 1)
            {
                throw Incomplete($"the segment before {segment.Path} is missing");
            }

            if (segment.Read(ref crc, (type, data, offset) => log.Add(type, ProtoMessage.Parse(data), segment, offset)) is { } torn)
            {
                log.Torn = place == segments.Length - 1 ? (segment.Path, torn) : throw segment.Damage(torn, "the file ends inside it");
            }
        }

        log.CheckEnd(segments[^1].Path);
        return log;
    }

    private static IOException Incomplete(string reason) => new($"{reason}. Copy the whole directory, or import that of another member");

    private void CheckEnd(string path)
    {
        ulong last = _start.Index + (ulong)_entries.Count;
        if (!_hasStart || _commit < _start.Index)
        {
            throw Incomplete($"the log that ends with {path} does not reach the snapshot of entry {_start.Index}");
        }

        if (_commit > last)
        {
            throw Incomplete($"{path} ends at entry {last}, but says that entry {_commit} is committed");
        }

        if (_commit == 0)
        {
            throw Incomplete($"{path} has no committed entry");
        }
    }

    private void Add(UpstreamRecordType type, ProtoMessage record, UpstreamSegment segment, int offset)
    {
        switch (type)
        {
            case UpstreamRecordType.Metadata:
                Member = record.Number(1);
                break;
            case UpstreamRecordType.Entry:
                var position = new LogPosition(Term: record.Number(2), Index: record.Number(3));
                Add(new UpstreamEntry(position, record.Number(1), record.Bytes(4), segment, offset));
                break;
            case UpstreamRecordType.State:
                _commit = record.Number(3);
                break;
            case UpstreamRecordType.Snapshot:
                _hasStart |= new LogPosition(Term: record.Number(2), Index: record.Number(1)) == _start;
                break;
            case UpstreamRecordType.Checksum:
                break;
            default:
                throw new InvalidDataException($"it has the unknown type {(int)type}");
        }
    }

    /// <summary>The log is only appended to. An entry with an earlier index replaces that entry and all after it (Raft §5.3).</summary>
    private void Add(UpstreamEntry entry)
    {
        _hasStart |= entry.Position == _start;
        if (entry.Position.Index <= _start.Index)
        {
            _entries.Clear();
            return;
        }

        ulong place = entry.Position.Index - _start.Index - 1;
        if (place > (ulong)_entries.Count)
        {
            ulong last = _start.Index + (ulong)_entries.Count;
            throw Incomplete($"{entry.Segment.Path} has entry {entry.Position.Index} after {last}, and no snapshot covers the gap");
        }

        _entries.RemoveRange((int)place, _entries.Count - (int)place);
        _entries.Add(entry);
    }
}
