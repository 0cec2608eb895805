using System.Text;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Tests.Etcd.Server.Wal;

/// <summary>The rules in src/Coreutil.Etcd.Server/Wal/README.md, section "Damage".</summary>
public sealed class WriteAheadLogTests
{
    private const string Writer = "a/b";
    private const int SmallSegment = 4096;

    [Fact]
    public void Appended_entries_are_present_after_a_crash()
    {
        var directory = Written(batches: 3);

        var (_, content) = WriteAheadLog.Open(directory.AfterCrash(), Writer, after: default, SmallSegment);

        Assert.Equal(["1", "2", "3"], Values(content));
        Assert.Equal(new HardState(1, new NodeId(7), 2), content.State);
        Assert.Null(content.TornFile);
    }

    // Entries that are read from the log must be durable. A process killed during a sync may have left them only in the page cache.
    [Theory]
    [InlineData(2, 3)]
    [InlineData(7, 7)] // the process ends while it creates the next segment
    public void Entries_in_the_page_cache_are_synced_when_the_log_is_opened(int batches, int found)
    {
        var directory = new MemoryWalDirectory();
        var (log, _) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
        Append(log, 1, batches);
        directory.OnSync = () => throw new IOException("the process ends here");
        Assert.Throws<IOException>(() => Append(log, batches + 1, 1));
        directory.OnSync = null;
        directory.ForgetWhatIsDirty();

        var (_, read) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
        var (_, content) = WriteAheadLog.Open(directory.AfterCrash(), Writer, after: default, SmallSegment);

        Assert.Equal(found, read.Entries.Count);
        Assert.Equal(Values(read), Values(content));
    }

    [Theory]
    [InlineData(0ul)]
    [InlineData(42ul)] // a snapshot covers the whole log
    public void Segments_are_deleted_after_a_snapshot_covers_them(ulong covered)
    {
        var directory = Written(batches: 42);
        Assert.Equal(6, directory.List().Count);
        // The process restarts just before the next segment begins.
        var (log, _) = WriteAheadLog.Open(directory, Writer, new LogPosition(1, covered), SmallSegment);
        Append(log, 43, 3);

        log.DeleteThrough(35);

        Assert.Equal(2, directory.List().Count);
        var (_, content) = WriteAheadLog.Open(directory.AfterCrash(), Writer, after: new LogPosition(1, 35), SmallSegment);
        Assert.Equal([.. Enumerable.Range(36, 10).Select(value => $"{value}")], Values(content));
    }

    // A member must not vote twice in a term, even long after its first vote.
    [Fact]
    public void The_hard_state_survives_the_deletion_of_its_segment()
    {
        var directory = new MemoryWalDirectory();
        var state = new HardState(4, new NodeId(7), 2);
        var (log, _) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
        log.Append(state, []);
        for (ulong index = 1; index <= 40; index++)
        {
            log.Append(null, [Entry(index, 4, "v")]);
            if (index % 10 == 0)
            {
                log.DeleteThrough(index);
                directory = directory.AfterCrash();
                Assert.Single(directory.List());
                (log, var content) = WriteAheadLog.Open(directory, Writer, new LogPosition(4, index), SmallSegment);
                Assert.Equal(state, content.State);
            }
        }
    }

    [Fact]
    public void An_empty_segment_after_a_crash_is_used_as_the_next_one()
    {
        var directory = Written(batches: 7);
        directory.Replace($"{1:x16}-{8:x16}.wal", new byte[WalBatch.Sector]);
        var (log, _) = WriteAheadLog.Open(directory, "x/y", after: default, SmallSegment);
        log.DeleteThrough(7);

        var (again, content) = WriteAheadLog.Open(directory.AfterCrash(), "x/y", new LogPosition(1, 7), SmallSegment);

        Assert.Equal((Writer, new HardState(1, new NodeId(7), 6)), (again.Writer, content.State));
    }

    [Fact]
    public void A_log_without_its_first_segment_is_refused_unless_a_snapshot_covers_it()
    {
        var directory = Written(batches: 12);
        directory.Delete(directory.List()[0]);

        var refusal = Assert.Throws<WalException>(() => WriteAheadLog.Open(directory, Writer, new LogPosition(1, 6), SmallSegment));

        Assert.Contains("misses entry 7", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(5, WriteAheadLog.Open(directory, Writer, new LogPosition(1, 7), SmallSegment).Content.Entries.Count);
    }

    [Theory]
    [InlineData((byte)WalRecordType.Header, "has log format 9, this release reads 1")]
    [InlineData((byte)99, "a record of type 99 at byte ")]
    public void A_log_of_a_newer_release_does_not_count_as_damaged(byte type, string cause)
    {
        byte[] newer = WalBatch.Encode([new WalRecord((WalRecordType)type, 1, 1, new byte[] { 9 })], previousCrc: 0).Bytes;

        var refusal = Assert.Throws<WalException>(() => Open(Small().Name, newer));

        Assert.Contains(cause, refusal.Message, StringComparison.Ordinal);
    }

    // The data directory determines the identity of a member. Changed flags do not (etcd.md §5).
    [Fact]
    public void A_log_keeps_the_name_of_its_writer()
    {
        var (log, _) = WriteAheadLog.Open(Written(batches: 1), "x/y", after: default, SmallSegment);

        Assert.Equal(Writer, log.Writer);
    }

    [Fact]
    public void A_segment_of_another_member_is_refused()
    {
        var directory = new MemoryWalDirectory();
        var (log, _) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
        Append(log, 1, 12);
        string second = directory.List()[1];
        byte[] bytes = directory.Read(second);
        byte[] foreign = WalBatch.Encode(
            [new WalRecord(WalRecordType.Header, 0, 1, (byte[])[LogReader.FormatNumber, .. "x/y"u8])], WalBatch.ChainStart(bytes)).Bytes;
        directory.Replace(second, foreign);

        var refusal = Assert.Throws<WalException>(() => WriteAheadLog.Open(directory, Writer, after: default, SmallSegment));

        Assert.Contains("written by member and cluster x/y, but the files before it by a/b", refusal.Message, StringComparison.Ordinal);
    }

    // ENOSPC: the log refuses the batch before it writes anything, and accepts it again when the disk has space.
    [Fact]
    public void A_full_disk_refuses_a_batch_and_leaves_the_log_unchanged()
    {
        var directory = new MemoryWalDirectory();
        var (log, _) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
        int written = 0;
        directory.FreeBytes = 6 * SmallSegment;
        while (log.TryReserve(1000))
        {
            Append(log, ++written, 1);
        }

        Assert.True(written > 10);
        Assert.False(log.TryReserve(1000));
        Assert.Equal(written, WriteAheadLog.Open(directory.AfterCrash(), Writer, after: default, SmallSegment).Content.Entries.Count);

        directory.FreeBytes = long.MaxValue;
        Assert.True(log.TryReserve(1000));
        Append(log, written + 1, 1);
        Assert.Equal(written + 1, WriteAheadLog.Open(directory.AfterCrash(), Writer, after: default, SmallSegment).Content.Entries.Count);
    }

    [Fact]
    public void The_requested_number_of_segments_is_kept_before_a_snapshot()
    {
        var directory = new MemoryWalDirectory();
        var (log, _) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
        Append(log, 1, 60);

        log.DeleteThrough(60, keep: 3);

        Assert.Equal(3, directory.List().Count);
    }

    [Fact]
    public void A_log_cut_at_any_byte_keeps_the_batches_before_it()
    {
        var (name, bytes) = Small();
        int[] ends = BatchEnds(bytes);
        for (int length = 0; length < bytes.Length; length++)
        {
            int whole = ends.Count(end => end <= length);
            AssertPrefix(name, bytes[..length], atLeast: Math.Max(0, whole - 1), atMost: 3, $"cut to {length}");
        }
    }

    // A changed bit in the last batch must not be mistaken for an interrupted write, because the batch was acknowledged.
    [Fact]
    public void A_changed_byte_anywhere_in_a_record_is_fatal()
    {
        var (name, bytes) = Small();
        foreach (int position in UsedBytes(bytes))
        {
            byte[] damaged = [.. bytes];
            damaged[position] ^= 0x40;

            var refusal = Assert.Throws<WalException>(() => Open(name, damaged));

            Assert.Contains($"{name} is damaged at byte ", refusal.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_zeroed_sector_is_fatal_in_the_middle_and_an_interrupted_write_at_the_end()
    {
        var (name, bytes) = Small();
        int[] ends = BatchEnds(bytes);
        for (int sector = 0; sector < ends[^1]; sector += WalBatch.Sector)
        {
            byte[] damaged = [.. bytes];
            damaged.AsSpan(sector, WalBatch.Sector).Clear();
            if (sector >= ends[^2])
            {
                Assert.Equal(["1", "2"], Values(Open(name, damaged).Content));
            }
            else
            {
                Assert.Throws<WalException>(() => Open(name, damaged));
            }
        }
    }

    // The disk writes the sectors of a batch in any order. The last one may be there without one before it.
    [Fact]
    public void Any_sector_may_be_missing_of_the_batch_that_was_being_written()
    {
        var directory = Written(batches: 2);
        var (log, _) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
        log.Append(null, [Entry(3, 1, new string('3', 3 * WalBatch.Sector))]);
        string name = Assert.Single(directory.List());
        byte[] bytes = directory.Read(name);
        int[] ends = BatchEnds(bytes);
        for (int sector = ends[^2]; sector < ends[^1]; sector += WalBatch.Sector)
        {
            byte[] torn = [.. bytes];
            torn.AsSpan(sector, WalBatch.Sector).Clear();

            Assert.Equal(["1", "2"], Values(Open(name, torn).Content));
        }
    }

    // A crash during the write of a batch leaves the previous zeros from some byte on.
    [Fact]
    public void A_log_zeroed_from_any_byte_on_keeps_the_batches_before_it()
    {
        var (name, bytes) = Small();
        int[] ends = BatchEnds(bytes);
        for (int from = 0; from < ends[^1]; from++)
        {
            byte[] damaged = [.. bytes];
            damaged.AsSpan(from).Clear();
            int whole = ends.Count(end => end <= from);

            AssertPrefix(name, damaged, atLeast: Math.Max(0, whole - 1), atMost: whole, $"zeros from {from}");
        }
    }

    // Only for the last byte, the trailer of the last batch, it is unknown whether it was written.
    [Fact]
    public void A_zeroed_byte_is_fatal_except_at_the_very_end()
    {
        var (name, bytes) = Small();
        int last = UsedBytes(bytes).Last();
        foreach (int position in UsedBytes(bytes).Where(position => bytes[position] != 0))
        {
            byte[] damaged = [.. bytes];
            damaged[position] = 0;
            if (position == last)
            {
                Assert.Equal(["1", "2"], Values(Open(name, damaged).Content));
            }
            else
            {
                Assert.Throws<WalException>(() => Open(name, damaged));
            }
        }
    }

    [Fact]
    public void An_incomplete_end_is_saved_in_a_copy_and_the_log_continues()
    {
        var (name, bytes) = Small();
        byte[] torn = bytes[..(BatchEnds(bytes)[^1] - 480)];
        var directory = new MemoryWalDirectory();
        directory.Replace(name, torn);

        var (log, content) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
        Assert.Equal(name + ".broken", content.TornFile);
        Assert.Equal(torn, directory.Read(name + ".broken"));
        log.Append(null, [new Entry(3, 1, EntryKind.Command, "again"u8.ToArray())]);

        Assert.Equal(["1", "2", "again"], Values(WriteAheadLog.Open(directory.AfterCrash(), Writer, after: default, SmallSegment).Content));
    }

    // At any time the incomplete bytes are still in the segment or already in the copy.
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    public void An_incomplete_end_survives_a_power_failure_during_its_repair(int syncs)
    {
        var (name, bytes) = Small();
        byte[] torn = bytes[..(BatchEnds(bytes)[^1] - 480)];
        var directory = new MemoryWalDirectory();
        directory.Replace(name, torn);
        directory.SyncsUntilPowerLoss = syncs;

        WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);

        var survived = directory.AfterCrash();
        Assert.Contains(survived.List(), file => survived.Read(file).AsSpan().SequenceEqual(torn));
    }

    [Fact]
    public void A_log_whose_end_is_repeatedly_incomplete_loses_nothing_else()
    {
        var directory = new MemoryWalDirectory();
        string? torn = null;
        for (int life = 1; life <= 15; life++)
        {
            var (log, content) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
            Assert.Equal([.. Enumerable.Range(1, life - 1).Select(value => $"{value}")], Values(content));
            Assert.Equal(torn, content.TornFile);

            Append(log, life, 2);
            string last = directory.List().Last(name => name.EndsWith(".wal", StringComparison.Ordinal));
            byte[] bytes = directory.Read(last);
            directory.Replace(last, bytes[..(BatchEnds(bytes)[^1] - 480)]);
            torn = last + ".broken";
        }
    }

    // When a new segment begins, all writes to the previous one are complete.
    [Theory]
    [InlineData(0, 0, 0)]
    [InlineData(3584, 1, 0)] // a whole batch is missing, so the next segment does not follow
    [InlineData(3616, 0, 3584)]
    public void A_missing_end_before_the_last_segment_is_fatal(int left, int segment, int offset)
    {
        var directory = Written(batches: 12);
        var names = directory.List();
        directory.Replace(names[0], directory.Read(names[0])[..left]);

        var refusal = Assert.Throws<WalException>(() => WriteAheadLog.Open(directory, Writer, after: default, SmallSegment));

        Assert.Contains($"{names[segment]} is damaged at byte {offset} ", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(names, directory.List());
    }

    // Raft §5.3: "delete the existing entry and all that follow it".
    [Fact]
    public void An_entry_replaces_the_one_with_its_index_and_all_later_ones()
    {
        var directory = new MemoryWalDirectory();
        var (log, _) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
        Append(log, 1, 20);
        log.Append(new HardState(2, null, 4), [Entry(5, 2, "other")]);
        log.Append(null, [Entry(6, 2, "more")]);

        var (_, content) = WriteAheadLog.Open(directory.AfterCrash(), Writer, after: default, SmallSegment);

        Assert.Equal(["1", "2", "3", "4", "other", "more"], Values(content));
        Assert.Equal([1, 1, 1, 1, 2, 2], content.Entries.Select(entry => entry.Term));
    }

    // Raft §7: an installed snapshot replaces the whole log before it, including entries beyond its index.
    [Fact]
    public void No_entry_from_before_an_installed_snapshot_returns()
    {
        var directory = new MemoryWalDirectory();
        var (log, _) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
        Append(log, 1, 9);
        log.Append(new HardState(3, null, 7), [], installed: new LogPosition(3, 7));
        Assert.Empty(WriteAheadLog.Open(directory.AfterCrash(), Writer, new LogPosition(3, 7), SmallSegment).Content.Entries);

        log.Append(null, [Entry(8, 3, "new")]);

        Assert.Equal(["new"], Values(WriteAheadLog.Open(directory.AfterCrash(), Writer, new LogPosition(3, 7), SmallSegment).Content));
    }

    [Fact]
    public void A_segment_replaced_by_an_installed_snapshot_is_deleted_although_it_has_later_entries()
    {
        var directory = new MemoryWalDirectory();
        var (log, _) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
        Append(log, 1, 6);
        log.Append(null, [], installed: new LogPosition(2, 4));
        log.Append(null, [Entry(5, 2, "new")]);
        Assert.Equal(2, directory.List().Count);

        log.DeleteThrough(4);

        Assert.Single(directory.List());
        Assert.Equal(["new"], Values(WriteAheadLog.Open(directory.AfterCrash(), Writer, new LogPosition(2, 4), SmallSegment).Content));
    }

    [Theory]
    [InlineData(3ul, 0)] // another entry had this index, so all later ones are invalid
    [InlineData(1ul, 2)] // the same entry had this index, so the later ones are valid
    public void The_term_reveals_a_crash_between_a_snapshot_and_its_record(ulong term, int left)
    {
        var directory = Written(batches: 9).AfterCrash();
        var (log, content) = WriteAheadLog.Open(directory, Writer, new LogPosition(term, 7), SmallSegment);
        Assert.Equal(left, content.Entries.Count);

        // Entries appended after that stay valid, however often the log is opened.
        log.Append(null, [Entry(8, 4, "new")]);
        for (int time = 0; time < 2; time++)
        {
            Assert.Equal(["new"], Values(WriteAheadLog.Open(directory.AfterCrash(), Writer, new LogPosition(term, 7), SmallSegment).Content));
        }
    }

    private static Entry Entry(ulong index, ulong term, string value) => new(index, term, EntryKind.Command, Encoding.ASCII.GetBytes(value));

    private static void AssertPrefix(string name, byte[] bytes, int atLeast, int atMost, string what)
    {
        string[] values = Values(Open(name, bytes).Content);
        Assert.True(values.Length >= Math.Min(atLeast, 3) && values.Length <= atMost, what);
        Assert.Equal(((string[])["1", "2", "3"])[..values.Length], values);
    }

    private static (WriteAheadLog Log, WalContent Content) Open(string name, byte[] bytes)
    {
        var directory = new MemoryWalDirectory();
        directory.Replace(name, bytes);
        return WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
    }

    private static (string Name, byte[] Bytes) Small()
    {
        var directory = Written(batches: 3);
        string name = Assert.Single(directory.List());
        return (name, directory.Read(name));
    }

    private static MemoryWalDirectory Written(int batches)
    {
        var directory = new MemoryWalDirectory();
        var (log, _) = WriteAheadLog.Open(directory, Writer, after: default, SmallSegment);
        Append(log, 1, batches);
        return directory;
    }

    private static void Append(WriteAheadLog log, int first, int count)
    {
        for (int index = first; index < first + count; index++)
        {
            log.Append(
                new HardState(1, new NodeId(7), (ulong)index - 1),
                [new Entry((ulong)index, 1, EntryKind.Command, Encoding.ASCII.GetBytes($"{index}"))]);
        }
    }

    /// <summary>The end of each batch. The first is the segment's header.</summary>
    private static int[] BatchEnds(byte[] bytes)
    {
        uint crc = WalBatch.ChainStart(bytes);
        var ends = new List<int>();
        for (int offset = 0; WalBatch.Read(bytes, offset, ref crc) is BatchReading.Good good; ends.Add(offset))
        {
            offset += good.Size;
        }

        return [.. ends];
    }

    /// <summary>All bytes of headers, records and trailers. The padding after them has no meaning.</summary>
    private static IEnumerable<int> UsedBytes(byte[] bytes)
    {
        int start = 0;
        foreach (int end in BatchEnds(bytes))
        {
            int used = WalBatch.HeaderSize + BitConverter.ToInt32(bytes, start + 4) + 1;
            foreach (int position in Enumerable.Range(start, used))
            {
                yield return position;
            }

            start = end;
        }
    }

    private static string[] Values(WalContent content) => [.. content.Entries.Select(entry => Encoding.ASCII.GetString(entry.Payload.Span))];
}
