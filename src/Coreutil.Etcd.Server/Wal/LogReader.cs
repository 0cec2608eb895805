using System.Globalization;
using System.Text;
using Coreutil.Raft;

namespace Coreutil.Etcd.Server.Wal;

/// <summary>A file of the log, and the index of the first entry that could follow its header.</summary>
internal readonly record struct Segment(string Name, ulong FirstIndex);

/// <summary>The end of the last segment.</summary>
/// <param name="LastBatch">The offset of the last complete batch.</param>
/// <param name="Offset">The offset of the next batch.</param>
/// <param name="Crc">The CRC on which the next batch builds.</param>
internal sealed record LogEnd(byte[] Bytes, int LastBatch, int Offset, uint Crc, bool IsTorn);

/// <summary>Reads the segments of a log, also past damage, and changes nothing. README.md has the rules, in the section "Damage".</summary>
internal sealed class LogReader
{
    public const byte FormatNumber = 1;
    public const string Extension = ".wal";
    private readonly Action<string, Entry>? _check;
    private readonly List<Segment> _segments = [];
    private readonly List<LogRun> _runs = [new(null, HardState.Initial)];
    private readonly List<string> _remarks = [];

    /// <summary>Null at the start and after damage. The next batch then names the CRC on which it builds.</summary>
    private uint? _crc;

    private LogReader(LogPosition after, Action<string, Entry>? check) => (After, _check) = (after, check);

    /// <summary>The position of the snapshot that the log continues.</summary>
    public LogPosition After { get; }

    public IReadOnlyList<Segment> Segments => _segments;

    /// <summary>Null if there is no segment.</summary>
    public LogEnd? End { get; private set; }

    /// <summary>The member and cluster ID in the headers. Empty if no header can be read.</summary>
    public string Writer { get; private set; } = "";

    /// <summary>The last hard state that can be read.</summary>
    public HardState State => _runs[^1].LatestState;

    /// <summary>The entries that follow the snapshot without a gap.</summary>
    public IReadOnlyList<Entry> Entries { get; private set; } = [];

    /// <summary>The position of the last of <see cref="Entries"/>, or of the snapshot.</summary>
    public LogPosition Last => Entries.Count > 0 ? Entries[^1].Position : After;

    /// <summary>The entries that can be read but not used, because an entry before them is missing.</summary>
    public IReadOnlyList<Entry> Stranded { get; private set; } = [];

    /// <summary>Why the log may lack an entry or a vote that the member has acknowledged. Null if it is complete.</summary>
    public string? Fault { get; private set; }

    /// <summary>What an operator should know, although the log can be used.</summary>
    public IReadOnlyList<string> Remarks => _remarks;

    /// <summary>The process crashed between the installation of the snapshot and its record, so the log's entries are invalid.</summary>
    public bool IsRecordMissing { get; private set; }

    /// <param name="check">Sees each entry and the name of its segment.</param>
    /// <exception cref="WalException">A file belongs to another program, another member or a newer release.</exception>
    public static LogReader Read(IWalDirectory directory, LogPosition after, Action<string, Entry>? check = null)
    {
        var reader = new LogReader(after, check);
        var names = directory.List().Where(name => name.EndsWith(Extension, StringComparison.Ordinal));
        reader._segments.AddRange(names.Select(name => new Segment(name, FirstIndexOf(name))));
        foreach (var segment in reader._segments)
        {
            reader.ReadSegment(segment.Name, directory.Read(segment.Name), isLast: segment == reader._segments[^1]);
        }

        reader.ChooseEntries();
        reader.Fault = reader.FindFault();
        reader.AddRemarks();
        return reader;
    }

    private static ulong FirstIndexOf(string name)
    {
        const int Digits = 16;
        bool hasForm = name.Length == Digits + 1 + Digits + Extension.Length;
        if (hasForm && IsNumber(name.AsSpan(0, Digits), out _) && IsNumber(name.AsSpan(Digits + 1, Digits), out ulong index))
        {
            return index;
        }

        throw new WalException(
            $"{name} is no segment of the log, because its name is not SEQUENCE-INDEX{Extension}: move it out of the log's directory");

        static bool IsNumber(ReadOnlySpan<char> digits, out ulong number) =>
            ulong.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out number);
    }

    private void ReadSegment(string name, byte[] bytes, bool isLast)
    {
        int lastBatch = 0;
        for (int offset = 0; ;)
        {
            uint crc = _crc ?? WalBatch.ChainStart(bytes.AsSpan(offset));
            var batch = WalBatch.Read(bytes, offset, ref crc);
            if (batch is BatchReading.Good good)
            {
                Accept(name, offset, good.Records);
                (_crc, lastBatch) = (crc, offset);
                offset += good.Size;
                continue;
            }

            // A segment is complete before the next one begins, so only the last one may be torn or empty.
            bool isEnd = isLast ? batch is not BatchReading.Corrupt : batch is BatchReading.End && offset > 0;
            if (isEnd)
            {
                End = new(bytes, lastBatch, offset, crc, IsTorn: batch is BatchReading.Torn);
                return;
            }

            int? next = WalBatch.FindAfterDamage(bytes, offset, crc);
            string damage = $"{name} is damaged at byte {offset} ({DescribeDamage(bytes, offset, next)})";
            _runs.Add(new(damage, State));
            _crc = null;
            if (next is null)
            {
                return;
            }

            offset = next.Value;
        }
    }

    private static string DescribeDamage(byte[] bytes, int offset, int? next)
    {
        if (next == offset)
        {
            return "the batches before this place are missing";
        }

        if (!bytes.AsSpan().ContainsAnyExcept((byte)0))
        {
            return "the file is empty";
        }

        return offset == 0 && next is null ? "the file has no intact batch of coreutil's log" : "CRC mismatch";
    }

    private void Accept(string name, int offset, IReadOnlyList<WalRecord> records)
    {
        var run = _runs[^1];
        foreach (var record in records)
        {
            switch (record.Type)
            {
                case WalRecordType.Header:
                    AcceptHeader(name, record.Payload.Span);
                    run.OnHeader(lastIndex: record.Index);
                    break;
                case WalRecordType.HardState:
                    run.State = record.ToHardState();
                    break;
                case WalRecordType.SnapshotInstalled:
                    run.OnSnapshotInstalled();
                    break;
                case WalRecordType.Command or WalRecordType.LeaderStart or WalRecordType.MembershipChange:
                    var entry = record.ToEntry();
                    _check?.Invoke(name, entry);
                    run.Add(entry, After.Index);
                    break;
                default:
                    throw new WalException(
                        $"{name} has a record of type {(byte)record.Type} at byte {offset}, which this release does not know: "
                        + "use the release that wrote it");
            }
        }
    }

    private void AcceptHeader(string name, ReadOnlySpan<byte> payload)
    {
        if (payload[0] != FormatNumber)
        {
            throw new FormatRange(FormatNumber, FormatNumber).Refusal(name, "log", payload[0]);
        }

        string writer = Encoding.ASCII.GetString(payload[1..]);
        if (Writer.Length > 0 && writer != Writer)
        {
            throw new WalException(
                $"{name} was written by member and cluster {writer}, but the files before it by {Writer}: "
                + "move the files of the other member out of the log's directory");
        }

        Writer = writer;
    }

    private void ChooseEntries()
    {
        int chosen = Math.Max(0, _runs.FindLastIndex(run => run.Continues(After)));
        var entries = _runs[chosen].Entries;

        // The snapshot is committed, so an entry of another term at its index belongs to a log that the snapshot has replaced.
        IsRecordMissing = entries.Any(entry => entry.Index == After.Index && entry.Term != After.Term);
        var later = entries.Where(entry => !IsRecordMissing && entry.Index > After.Index).ToList();
        Entries = [.. later.TakeWhile((entry, count) => entry.Index == After.Index + 1 + (ulong)count)];
        var afterDamage = _runs.Skip(chosen + 1).SelectMany(run => run.Entries).Where(entry => entry.Index > Last.Index);
        Stranded = [.. later.Skip(Entries.Count), .. afterDamage];
    }

    private string? FindFault()
    {
        var last = _runs[^1];
        if (last.Damage is not null && !last.Continues(After))
        {
            return _runs[Math.Max(0, _runs.FindLastIndex(run => run.Continues(After))) + 1].Damage;
        }

        if (last.Damage is not null && last.State is null)
        {
            return $"{last.Damage}, and the member's last term and vote may have been there";
        }

        if (last.Damage is not null && Writer.Length == 0)
        {
            return $"{_runs[1].Damage}, where it has the IDs of the member and its cluster";
        }

        return Stranded.Count > 0 ? $"the log from {_segments[0].Name} on misses entry {Last.Index + 1}" : null;
    }

    private void AddRemarks()
    {
        if (_runs.Count > 1)
        {
            string places = _runs.Count > 2 ? $" and at {_runs.Count - 2} later places" : "";
            _remarks.Add(
                $"{_runs[1].Damage}{places}. Nothing is lost, because the snapshot at entry {After.Index} and the rest of the log "
                + "replace that part. Check the disk");
        }

        // The next write after a full segment begins another one, so a full last segment is rare unless that other one is lost.
        if (End is { Offset: >= WriteAheadLog.SegmentSize })
        {
            _remarks.Add($"{_segments[^1].Name} is full, and no file follows it. If one was deleted, {LostEnd}");
        }

        // The log keeps a sector of zeros after its last batch. A file without one has lost its end, unless a crash interrupted its growth.
        if (End is { Bytes: var bytes } && (bytes.Length < WalBatch.Sector || bytes.AsSpan(^WalBatch.Sector..).ContainsAnyExcept((byte)0)))
        {
            string sign = bytes.Length == 0 ? "is empty" : $"ends at byte {bytes.Length} without its reserve of zeros";
            _remarks.Add($"{_segments[^1].Name} {sign}. If it was cut, for example by an incomplete copy, {LostEnd}");
        }
    }

    private string LostEnd => $"the writes after entry {Last.Index} are lost: restore a backup if you need them. "
        + "In a larger cluster, remove this member and add it again";
}
