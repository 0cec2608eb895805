using System.Globalization;
using System.Text;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Wal;

/// <summary>The log cannot be used. The message names the file, the place and the remedy.</summary>
internal sealed class WalException(string message) : IOException(message);

/// <summary>The content of a log when it was opened.</summary>
/// <param name="TornFile">The copy of the segment that ended with an incomplete batch, or null.</param>
internal sealed record WalContent(HardState State, IReadOnlyList<Entry> Entries, string? TornFile);

/// <summary>The log of entries and hard states. It consists of segments, and each batch is one sync. README.md describes the format and the repair.</summary>
internal sealed class WriteAheadLog
{
    public const byte FormatNumber = 1;
    public const int SegmentSize = 16 << 20;
    private const string Extension = ".wal";
    private const int ZeroStep = 1 << 20;
    private static readonly byte[] _zeros = new byte[16 << 10];
    private readonly IWalDirectory _directory;
    private string _writer;
    private readonly int _segmentSize;
    private readonly List<(string Name, ulong FirstIndex)> _segments = [];
    private HardState _state = HardState.Initial;
    private uint _crc;
    private long _offset;
    private long _zeroedThrough;
    private ulong _lastIndex;

    private WriteAheadLog(IWalDirectory directory, string writer, int segmentSize) =>
        (_directory, _writer, _segmentSize) = (directory, writer, segmentSize);

    /// <summary>Opens a log, or creates it. Removes an incomplete batch at its end.</summary>
    /// <param name="writer">The member and cluster id for a new log, as text. Each segment's header contains them.</param>
    /// <param name="after">The position of the newest snapshot. The log may begin after it.</param>
    /// <param name="check">Sees each entry and the name of its segment. If it throws, the log is unchanged.</param>
    public static (WriteAheadLog Log, WalContent Content) Open(
        IWalDirectory directory, string writer, LogPosition after, int segmentSize = SegmentSize, Action<string, Entry>? check = null)
    {
        var log = new WriteAheadLog(directory, writer, segmentSize);
        var content = log.Recover(after, check);
        if (log._segments.Count == 0)
        {
            log._lastIndex = after.Index;
            log.StartSegment();
        }

        return (log, content);
    }

    /// <summary>The member and cluster id in the log's headers. An existing log keeps its own.</summary>
    public string Writer => _writer;

    /// <summary>False if the disk has no room for the log's next reserve of zeros. Any thread may read it.</summary>
    public bool CanGrow => _directory.HasRoomFor(Math.Min(ZeroStep, _segmentSize));

    /// <summary>
    /// Reserves disk space for a batch with records of this size. False if the disk is full. The log is then unchanged, and the batch must not be written.
    /// </summary>
    public bool TryReserve(int recordBytes)
    {
        try
        {
            StartSegmentIfFull();
            Reserve(WalBatch.Aligned(WalBatch.HeaderSize + recordBytes + 1));
            return true;
        }
        catch (IOException failure) when (IsDiskFull(failure))
        {
            return false;
        }
    }

    /// <summary>
    /// Writes a batch and returns when it is on the disk. The first entry replaces an earlier entry with the same index and all entries after that one.
    /// </summary>
    /// <param name="installed">The position of a snapshot from the leader that is on the disk. It invalidates all earlier entries.</param>
    public void Append(HardState? state, IReadOnlyCollection<Entry> entries, LogPosition? installed = null)
    {
        StartSegmentIfFull();
        var records = entries.Select(WalRecord.Of).ToList();
        if (installed is { } position)
        {
            records.Insert(0, WalRecord.Of(position));
            _lastIndex = position.Index;
        }

        if (state is not null)
        {
            _state = state;
            records.Add(WalRecord.Of(state));
        }

        Write(records);
        if (entries.Count > 0)
        {
            _lastIndex = entries.Last().Index;
        }
    }

    /// <summary>Deletes the oldest segments without entries after <paramref name="index"/>, but keeps at least <paramref name="keep"/> segments.</summary>
    public void DeleteThrough(ulong index, int keep = 1)
    {
        while (_segments.Count > keep && _segments[1].FirstIndex <= index + 1)
        {
            _directory.Delete(_segments[0].Name);
            _segments.RemoveAt(0);
        }
    }

    private string Current => _segments[^1].Name;

    /// <summary>True for ENOSPC and EDQUOT, which .NET puts unchanged into HResult.</summary>
    internal static bool IsDiskFull(IOException failure) => failure.HResult is 28 or 122;

    private WalContent Recover(LogPosition after, Action<string, Entry>? check)
    {
        var entries = new List<Entry>();
        string? tornFile = null;
        string[] names = [.. _directory.List().Where(name => name.EndsWith(Extension, StringComparison.Ordinal))];
        foreach (string name in names)
        {
            byte[] bytes = _directory.Read(name);
            bool isLast = name == names[^1];
            int offset = 0;
            int lastBatch = 0;
            if (name == names[0])
            {
                _crc = WalBatch.ChainStart(bytes);
            }

            for (bool atEnd = false; !atEnd;)
            {
                switch (WalBatch.Read(bytes, offset, ref _crc))
                {
                    case BatchReading.Good good:
                        Accept(name, offset, good.Records, entries, check);
                        lastBatch = offset;
                        offset += good.Size;
                        break;
                    case BatchReading.End when offset == 0 && !isLast:
                        throw Corrupt(name, offset);
                    case BatchReading.End:
                        atEnd = true;
                        break;
                    case BatchReading.Torn torn when isLast:
                        tornFile = KeepAside(name, bytes, torn.Offset);
                        atEnd = true;
                        break;
                    default:
                        throw Corrupt(name, offset);
                }
            }

            _segments.Add((name, FirstIndexOf(name)));
            _offset = offset;
            _zeroedThrough = WalBatch.Aligned(bytes.Length);
            if (isLast)
            {
                WriteAgain(name, lastBatch, bytes.AsSpan(lastBatch..Math.Min(offset, bytes.Length)));
            }
        }

        // An entry with the snapshot's index has another term. The process crashed between the installation of a snapshot and its record. The snapshot is
        // committed, so the entries of the log are invalid.
        bool isRecordMissing = entries.Exists(entry => entry.Index == after.Index && entry.Term != after.Term);
        if (isRecordMissing)
        {
            entries.Clear();
        }

        Entry[] held = [.. entries.Where(entry => entry.Index > after.Index)];
        if (held.Length > 0 && (held[0].Index != after.Index + 1 || held[^1].Index - held[0].Index + 1 != (ulong)held.Length))
        {
            throw new WalException(
                $"the log in {names[0]} and its followers misses entry {after.Index + 1}: restore the data directory from a backup, or remove it and join the cluster again");
        }

        _lastIndex = held.Length > 0 ? held[^1].Index : after.Index;
        if (_segments.Count > 0 && _offset == 0)
        {
            // The segment was created just before a crash, and its header did not reach the disk.
            WriteHeader();
        }

        if (isRecordMissing)
        {
            // Write the missing record. Without it the next start would drop the entries that are appended from now on.
            StartSegmentIfFull();
            Write([WalRecord.Of(after)]);
        }

        return new WalContent(_state, held, tornFile);
    }

    /// <summary>
    /// Writes the last batch again, because it may exist only in the page cache. This happens if the previous process ended before its sync, or if a sync
    /// failed: the kernel then regards the pages as written. A power failure could otherwise lose the batch after this member has acknowledged it.
    /// </summary>
    private void WriteAgain(string name, int offset, ReadOnlySpan<byte> batch)
    {
        if (!batch.IsEmpty)
        {
            _directory.Write(name, offset, batch);
        }

        _directory.Sync(name);
    }

    private void Accept(string name, int offset, IReadOnlyList<WalRecord> records, List<Entry> entries, Action<string, Entry>? check)
    {
        foreach (var record in records)
        {
            switch (record.Type)
            {
                case WalRecordType.Header when record.Payload.Span[0] != FormatNumber:
                    throw new FormatRange(FormatNumber, FormatNumber).Refusal(name, "log", record.Payload.Span[0]);
                case WalRecordType.Header when _segments.Count == 0 && offset == 0:
                    _writer = Encoding.ASCII.GetString(record.Payload.Span[1..]);
                    break;
                case WalRecordType.Header when Encoding.ASCII.GetString(record.Payload.Span[1..]) != _writer:
                    throw new WalException(
                        $"{name} was written by member and cluster {Encoding.ASCII.GetString(record.Payload.Span[1..])}, but the files before it by {_writer}: restore the original files of the log");
                case WalRecordType.Header:
                    break;
                case WalRecordType.HardState:
                    _state = record.ToHardState();
                    break;
                case WalRecordType.SnapshotInstalled:
                    entries.Clear();
                    break;
                case WalRecordType.Command or WalRecordType.LeaderStart or WalRecordType.MembershipChange:
                    // A conflicting entry is removed together with all entries after it (Raft §5.3).
                    while (entries.Count > 0 && entries[^1].Index >= record.Index)
                    {
                        entries.RemoveAt(entries.Count - 1);
                    }

                    entries.Add(record.ToEntry());
                    check?.Invoke(name, entries[^1]);
                    break;
                default:
                    throw new WalException($"{name} has a record of type {(byte)record.Type} at byte {offset}, which this release does not know: use the release that wrote it");
            }
        }
    }

    /// <summary>Copies the segment to <c>X.wal.broken</c>, and overwrites the incomplete batch with zeros.</summary>
    private string KeepAside(string name, byte[] bytes, int offset)
    {
        string aside = name + ".broken";
        _directory.Write(aside, 0, bytes);
        _directory.Sync(aside);
        _directory.Write(name, offset, new byte[WalBatch.Aligned(bytes.Length) - offset]);
        _directory.Sync(name);
        return aside;
    }

    private void StartSegmentIfFull()
    {
        if (_offset >= _segmentSize)
        {
            StartSegment();
        }
    }

    private void StartSegment()
    {
        string name = string.Create(CultureInfo.InvariantCulture, $"{NextSequence():x16}-{_lastIndex + 1:x16}{Extension}");
        var (offset, zeroedThrough) = (_offset, _zeroedThrough);
        _segments.Add((name, _lastIndex + 1));
        _offset = 0;
        _zeroedThrough = 0;
        try
        {
            WriteHeader();
        }
        catch (IOException failure) when (IsDiskFull(failure))
        {
            _segments.RemoveAt(_segments.Count - 1);
            (_offset, _zeroedThrough) = (offset, zeroedThrough);
            _directory.Delete(name);
            throw;
        }
    }

    private ulong NextSequence() => _segments.Count == 0 ? 0 : 1 + ulong.Parse(Current.AsSpan(0, 16), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);

    private void WriteHeader()
    {
        byte[] payload = [FormatNumber, .. Encoding.ASCII.GetBytes(_writer)];
        // Repeat the hard state, so that older segments can be deleted.
        Write([new WalRecord(WalRecordType.Header, _lastIndex, _state.Term, payload), WalRecord.Of(_state)]);
    }

    private void Write(List<WalRecord> records)
    {
        var (bytes, crc) = WalBatch.Encode(records, _crc);
        Reserve(bytes.Length);
        _directory.Write(Current, _offset, bytes);
        _directory.Sync(Current);
        _offset += bytes.Length;
        _crc = crc;
    }

    /// <summary>
    /// Writes zeros ahead of the batches. Overwriting them needs no new extent, which makes the sync of a batch about 1.7 times faster. The disk also cannot
    /// become full in the middle of a batch.
    /// </summary>
    private void Reserve(int batchBytes)
    {
        if (_offset + batchBytes > _zeroedThrough)
        {
            int count = Math.Min(ZeroStep, _segmentSize) + batchBytes;
            for (int written = 0; written < count; written += _zeros.Length)
            {
                _directory.Write(Current, _zeroedThrough + written, _zeros.AsSpan(0, Math.Min(_zeros.Length, count - written)));
            }

            _zeroedThrough += count;
        }
    }

    private static ulong FirstIndexOf(string name) =>
        name.Length == 33 + Extension.Length && ulong.TryParse(name.AsSpan(17, 16), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out ulong index)
            ? index
            : throw new WalException($"{name} is no segment of this log: its name is not <sequence>-<index>{Extension}");

    private static WalException Corrupt(string name, int offset) => new(
        $"{name} is damaged at byte {offset} (CRC mismatch) and cannot be repaired without losing acknowledged writes: restore the data directory from a backup, or remove it and start again");
}
