using System.Text;
using Coreutil.Etcd.Server.Wal;
using Coreutil.Raft;

namespace Coreutil.Tests.Etcd.Server.Wal;

/// <summary>Damage beside a snapshot. The rules are in src/Coreutil.Etcd.Server/Wal/README.md, section "Damage".</summary>
public sealed class CoveredDamageTests
{
    private const string Writer = "a/b";

    /// <summary>The header and seven batches of one sector.</summary>
    private const int SmallSegment = 4096;

    private static readonly NodeId _leader = new(7);
    private readonly MemoryWalDirectory _disk = new();
    private readonly WriteAheadLog _log;

    public CoveredDamageTests() => _log = WriteAheadLog.Open(_disk, Writer, after: default, SmallSegment).Log;

    [Theory]
    [InlineData("byte")]
    [InlineData("header")]
    [InlineData("sector")]
    [InlineData("empty")]
    [InlineData("foreign")]
    [InlineData("missing")]
    public void Damage_that_the_snapshot_covers_is_named_and_the_log_continues(string kind)
    {
        Append(1, 24);
        string second = _disk.List()[1];
        byte[] bytes = _disk.Read(second);
        _disk.Replace(second, kind switch
        {
            "byte" => Changed(bytes, (2 * WalBatch.Sector) + 30),
            "header" => Changed(bytes, 2),
            "sector" => [.. bytes[..WalBatch.Sector], .. new byte[WalBatch.Sector], .. bytes[(2 * WalBatch.Sector)..]],
            "foreign" => "some text"u8.ToArray(),
            _ => [],
        });
        if (kind == "missing")
        {
            _disk.Delete(second);
        }

        var snapshot = new LogPosition(1, 14);
        var (log, content) = WriteAheadLog.Open(_disk, "", snapshot, SmallSegment);
        log.Append(null, [Entry(25, 1)]);

        var read = LogReader.Read(_disk.AfterCrash(), snapshot);
        Assert.Equal((Writer, new HardState(1, _leader, 23)), (log.Writer, content.State));
        Assert.Equal(Enumerable.Range(15, 11), read.Entries.Select(entry => (int)entry.Index));
        Assert.Null(read.Fault);
        Assert.StartsWith($"{_disk.List()[1]} is damaged at byte ", Assert.Single(read.Remarks), StringComparison.Ordinal);
    }

    [Fact]
    public void Damage_after_the_snapshot_leaves_the_entries_before_it()
    {
        Append(1, 6);
        Damage(batch: 1);
        Damage(batch: 4);

        var read = LogReader.Read(_disk, new LogPosition(1, 2));

        Assert.Contains($"is damaged at byte {4 * WalBatch.Sector} ", read.Fault, StringComparison.Ordinal);
        Assert.Equal([3ul], read.Entries.Select(entry => entry.Index));
        Assert.Equal([5ul, 6ul], read.Stranded.Select(entry => entry.Index));
    }

    // Raft §5.2: a member votes once in a term.
    [Fact]
    public void A_damaged_vote_is_fatal_until_a_later_record_repeats_it()
    {
        Append(1, 2);
        _log.Append(new HardState(2, new NodeId(9), 2), []);
        _log.Append(null, [Entry(3, 2)]);
        Damage(batch: 3);
        var snapshot = new LogPosition(2, 3);
        Assert.Contains("last term and vote", LogReader.Read(_disk, snapshot).Fault, StringComparison.Ordinal);

        _log.Append(new HardState(2, new NodeId(9), 3), []);

        Assert.Equal(new HardState(2, new NodeId(9), 3), WriteAheadLog.Open(_disk, "", snapshot, SmallSegment).Content.State);
    }

    [Fact]
    public void The_loss_of_the_only_header_is_fatal()
    {
        Append(1, 4);
        Damage(batch: 0);

        var read = LogReader.Read(_disk, new LogPosition(1, 3));

        Assert.Contains("the IDs of the member", read.Fault, StringComparison.Ordinal);
        Assert.Equal(4ul, read.Last.Index);
    }

    [Fact]
    public void A_segment_from_an_older_copy_does_not_replace_the_log()
    {
        Append(1, 2);
        byte[] older = _disk.Read(_disk.List()[0]);
        Append(3, 3);
        _disk.Replace($"{1:x16}-{1:x16}.wal", older);

        var read = LogReader.Read(_disk, new LogPosition(1, 2));

        Assert.NotNull(read.Fault);
        Assert.Equal(5ul, read.Last.Index);
    }

    [Fact]
    public void A_log_that_was_cut_between_two_batches_is_noticed()
    {
        for (int index = 1; index <= 20; index++)
        {
            Append(index, 1);
            Assert.Empty(LogReader.Read(_disk, default).Remarks);
        }

        string last = _disk.List()[^1];
        byte[] bytes = _disk.Read(last);
        for (int batches = 0; batches < 7; batches++)
        {
            _disk.Replace(last, bytes[..(batches * WalBatch.Sector)]);

            string remark = Assert.Single(LogReader.Read(_disk, default).Remarks);

            Assert.StartsWith(last, remark, StringComparison.Ordinal);
            Assert.Contains($"after entry {14 + Math.Max(0, batches - 1)} ", remark, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_log_that_starts_despite_damage_has_the_entries_and_the_vote_of_the_intact_one()
    {
        int starts = 0;
        for (int seed = 0; seed < 300; seed++)
        {
            var random = new Random(seed);
            var disk = new MemoryWalDirectory();
            var snapshot = WriteHistory(disk, random);
            var intact = LogReader.Read(disk, snapshot);
            for (int count = random.Next(1, 3); count > 0; count--)
            {
                string name = disk.List()[random.Next(disk.List().Count)];
                disk.Replace(name, Changed(disk.Read(name), (random.Next(8) * WalBatch.Sector) + random.Next(40)));
            }

            var read = LogReader.Read(disk, snapshot);

            if (read.Fault is null)
            {
                starts++;
                Assert.Equal((seed, intact.State, Writer), (seed, read.State, read.Writer));
                Assert.Equal(intact.Entries.Select(entry => entry.Position), read.Entries.Select(entry => entry.Position));
            }
        }

        Assert.InRange(starts, 50, 280);
    }

    /// <summary>Writes entries, votes, and conflicts with new leaders. Returns the position of a committed entry.</summary>
    private static LogPosition WriteHistory(MemoryWalDirectory disk, Random random)
    {
        var log = WriteAheadLog.Open(disk, Writer, after: default, SmallSegment).Log;
        var state = new HardState(1, null, 0);
        List<LogPosition> positions = [default];
        for (int step = 0; step < 30; step++)
        {
            if (random.Next(5) == 0)
            {
                state = new(state.Term + 1, new NodeId((ulong)random.Next(3)), state.Commit);
                log.Append(state, []);
                int kept = random.Next((int)state.Commit, positions.Count) + 1;
                positions.RemoveRange(kept, positions.Count - kept);
            }

            var entry = Entry((ulong)positions.Count, state.Term);
            positions.Add(entry.Position);
            bool commits = random.Next(2) == 0;
            state = commits ? state with { Commit = (ulong)random.Next((int)state.Commit, positions.Count) } : state;
            log.Append(commits ? state : null, [entry]);
        }

        return positions[random.Next((int)state.Commit + 1)];
    }

    private static Entry Entry(ulong index, ulong term) => new(index, term, EntryKind.Command, Encoding.ASCII.GetBytes($"{index}"));

    private static byte[] Changed(byte[] bytes, int position)
    {
        bytes[position] ^= 0x40;
        return bytes;
    }

    private void Damage(int batch) => _disk.Replace(_disk.List()[0], Changed(_disk.Read(_disk.List()[0]), (batch * WalBatch.Sector) + 30));

    private void Append(int first, int count)
    {
        for (ulong index = (ulong)first; index < (ulong)(first + count); index++)
        {
            _log.Append(new HardState(1, _leader, index - 1), [Entry(index, 1)]);
        }
    }
}
