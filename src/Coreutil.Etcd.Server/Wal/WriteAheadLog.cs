using System.Globalization;
using System.Text;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Wal;

/// <summary>The log cannot be used. The message names the file, the place and the remedy.</summary>
internal sealed class WalException(string message) : IOException(message)
{
    /// <inheritdoc cref="Settings.EtcdStartException.Damage"/>
    public string? Damage { get; init; }
}

/// <summary>The content of a log when it was opened.</summary>
/// <param name="TornFile">The copy of the segment that ended with an incomplete batch, or null.</param>
internal sealed record WalContent(HardState State, IReadOnlyList<Entry> Entries, string? TornFile);

/// <summary>The log of entries and hard states. It consists of segments, and each batch is one sync. README.md describes the format and the repair.</summary>
internal sealed class WriteAheadLog
{
    public const int SegmentSize = 16 << 20;
    private const int ZeroStep = 1 << 20;

    /// <summary>The records that a batch may have beside its entries: a hard state, and an installed snapshot.</summary>
    private const int OtherRecordBytes = (2 * WalRecord.HeaderSize) + WalRecord.HardStateSize;

    private static readonly byte[] _zeros = new byte[16 << 10];
    private readonly IWalDirectory _directory;
    private readonly string _writer;
    private readonly int _segmentSize;
    private readonly List<Segment> _segments = [];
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
    public static (WriteAheadLog Log, WalContent Content) Open(
        IWalDirectory directory, string writer, LogPosition after, int segmentSize = SegmentSize) =>
        Resume(directory, writer, LogReader.Read(directory, after), segmentSize);

    /// <summary>Opens a log that has been read.</summary>
    /// <exception cref="WalException">The log is incomplete. It is unchanged.</exception>
    public static (WriteAheadLog Log, WalContent Content) Resume(
        IWalDirectory directory, string writer, LogReader read, int segmentSize = SegmentSize)
    {
        if (read.Fault is { } fault)
        {
            throw new WalException(fault);
        }

        var log = new WriteAheadLog(directory, read.Writer.Length > 0 ? read.Writer : writer, segmentSize)
        {
            _state = read.State,
            _lastIndex = read.Last.Index,
        };
        if (read.End is not { } end)
        {
            log.StartSegment();
            return (log, new(read.State, [], null));
        }

        return (log, new(read.State, read.Entries, log.RepairEnd(read, end)));
    }

    /// <summary>The member and cluster id in the log's headers. An existing log keeps its own.</summary>
    public string Writer => _writer;

    /// <summary>False if the disk has no room for the log's next reserve of zeros. Any thread may read it.</summary>
    public bool CanGrow => _directory.HasRoomFor(Math.Min(ZeroStep, _segmentSize));

    /// <summary>True if the last refusal of <see cref="TryReserve"/> was for lack of a file descriptor, and not of space.</summary>
    public bool LacksDescriptor { get; private set; }

    /// <summary>
    /// Reserves disk space for a batch with entries of this size. False if the disk is full, or the next segment gets no file descriptor.
    /// The log is then unchanged, and the batch must not be written.
    /// </summary>
    public bool TryReserve(int recordBytes)
    {
        try
        {
            StartSegmentIfFull();
            Reserve(WalBatch.Aligned(WalBatch.HeaderSize + recordBytes + OtherRecordBytes + 1));
            return true;
        }
        catch (IOException failure) when (Shortage.IsAny(failure))
        {
            LacksDescriptor = Shortage.IsOfDescriptors(failure);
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

    /// <summary>Repairs what a crash has left at the end of the log. Returns the name of the copy of a torn segment, or null.</summary>
    private string? RepairEnd(LogReader read, LogEnd end)
    {
        _segments.AddRange(read.Segments);
        (_crc, _offset, _zeroedThrough) = (end.Crc, end.Offset, WalBatch.Aligned(end.Bytes.Length));
        string? tornFile = end.IsTorn ? KeepAside(Current, end.Bytes, end.Offset) : null;
        WriteAgain(Current, end.LastBatch, end.Bytes.AsSpan(end.LastBatch..Math.Min(end.Offset, end.Bytes.Length)));
        if (_offset == 0)
        {
            // The segment was created just before a crash, and its header did not reach the disk.
            WriteHeader();
        }

        if (read.IsRecordMissing)
        {
            // Write the missing record. Without it the next start would drop the entries that are appended from now on.
            StartSegmentIfFull();
            Write([WalRecord.Of(read.After)]);
        }

        return tornFile;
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
        string name = string.Create(CultureInfo.InvariantCulture, $"{NextSequence():x16}-{_lastIndex + 1:x16}{LogReader.Extension}");
        var (offset, zeroedThrough) = (_offset, _zeroedThrough);
        _segments.Add(new(name, _lastIndex + 1));
        _offset = 0;
        _zeroedThrough = 0;
        try
        {
            WriteHeader();
        }
        catch (IOException failure) when (Shortage.IsAny(failure))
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
        byte[] payload = [LogReader.FormatNumber, .. Encoding.ASCII.GetBytes(_writer)];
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
    /// become full in the middle of a batch. At least one sector of zeros stays after the last batch, so that a cut file is recognised.
    /// </summary>
    private void Reserve(int batchBytes)
    {
        if (_offset + batchBytes >= _zeroedThrough)
        {
            int count = Math.Min(ZeroStep, _segmentSize) + batchBytes;
            for (int written = 0; written < count; written += _zeros.Length)
            {
                _directory.Write(Current, _zeroedThrough + written, _zeros.AsSpan(0, Math.Min(_zeros.Length, count - written)));
            }

            _zeroedThrough += count;
        }
    }
}
