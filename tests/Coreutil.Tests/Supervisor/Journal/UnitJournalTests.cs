using System.Text;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Tests.Supervisor.Journal;

public sealed class UnitJournalTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    private string Path => System.IO.Path.Combine(_directory, "a.service");

    [Fact]
    public void The_last_lines_are_returned_in_order_across_a_rotation()
    {
        var journal = new UnitJournal(Path, maximumBytes: 1000);
        Append(journal, 1, 100);

        Assert.Equal(["96", "97", "98", "99", "100"], Texts(journal.ReadLast(5, JournalFilter.Everything).Lines));
        string[] all = Texts(journal.ReadLast(int.MaxValue, JournalFilter.Everything).Lines);
        Assert.Equal(Enumerable.Range(101 - all.Length, all.Length).Select(number => $"{number}"), all);
        Assert.True(new FileInfo(Path).Length <= 1000);
        Assert.True(new FileInfo($"{Path}.1").Length <= 1000);
    }

    [Fact]
    public void A_full_file_of_an_earlier_process_is_rotated_with_the_next_line()
    {
        Append(new UnitJournal(Path), 1, 5);
        long full = new FileInfo(Path).Length;
        var journal = new UnitJournal(Path, full);

        journal.Append(Line("6"));

        Assert.Equal(full, new FileInfo($"{Path}.1").Length);
        Assert.Equal(["5", "6"], Texts(journal.ReadLast(2, JournalFilter.Everything).Lines));
    }

    // The journal reads blocks of 64 KiB from the end. Lines cross the borders of these blocks.
    [Fact]
    public void Long_lines_are_read_from_the_end()
    {
        var journal = new UnitJournal(Path);
        string[] written = [.. Enumerable.Range(0, 12).Select(number => $"{number}{new string('ä', 9000 * number)}")];
        foreach (string text in written)
        {
            journal.Append(Line(text));
        }

        Assert.Equal(written, Texts(journal.ReadLast(100, JournalFilter.Everything).Lines));
    }

    [Fact]
    public void A_follower_gets_each_line_once_also_across_rotations()
    {
        var journal = new UnitJournal(Path, maximumBytes: 1000);
        Append(journal, 1, 5);
        var (_, cursor) = journal.ReadLast(0, JournalFilter.Everything);
        var seen = new List<string>();
        for (int number = 6; number < 100; number += 4)
        {
            Assert.False(journal.WaitAsync(cursor).IsCompleted);
            Append(journal, number, number + 3);
            Assert.True(journal.WaitAsync(cursor).IsCompleted);
            (var lines, cursor) = journal.ReadOn(cursor, JournalFilter.Everything);
            seen.AddRange(Texts(lines));
        }

        Assert.Equal(Enumerable.Range(6, seen.Count).Select(number => $"{number}"), seen);
        Assert.Equal("101", seen[^1]);
    }

    // A service may print the same characters that the journal writes before a line.
    [Fact]
    public void A_carriage_return_does_not_begin_another_line()
    {
        var journal = new UnitJournal(Path);
        var (_, cursor) = journal.ReadLast(0, JournalFilter.Everything);
        string text = $"a\r{Line("forged").Write().TrimEnd()}";
        journal.Append(Line(text));

        Assert.Equal([text], Texts(journal.ReadOn(cursor, JournalFilter.Everything).Lines));
    }

    [Fact]
    public void Many_lines_written_together_are_stored_like_single_lines()
    {
        var journal = new UnitJournal(Path);
        string[] written = [.. Enumerable.Range(0, 20_000).Select(number => $"{number}")];
        journal.Append([.. written.Select(text => Line(text))]);

        Assert.Equal(written, Texts(journal.ReadLast(int.MaxValue, JournalFilter.Everything).Lines));
    }

    [Fact]
    public async Task The_next_line_wakes_a_waiting_reader()
    {
        var journal = new UnitJournal(Path);
        var waiting = journal.WaitAsync(journal.ReadLast(0, JournalFilter.Everything).Next);
        Assert.False(waiting.IsCompleted);

        journal.Append(Line("now"));

        await waiting.WaitAsync(TimeSpan.FromSeconds(30), TestContext.Current.CancellationToken);
    }

    [Fact]
    public void Lines_can_be_filtered_by_priority_and_boot()
    {
        var journal = new UnitJournal(Path);
        journal.Append(Line("old", Priorities.Error) with { Boot = "before" });
        journal.Append(Line("quiet", Priorities.Debug));
        journal.Append(Line("loud", Priorities.Error));

        Assert.Equal(["old", "loud"], Texts(journal.ReadLast(10, new(0, Priorities.Warning, null)).Lines));
        Assert.Equal(["quiet", "loud"], Texts(journal.ReadLast(10, new(0, Priorities.Debug, "now")).Lines));
        Assert.Equal(["loud"], Texts(journal.ReadLast(1, new(0, Priorities.Warning, "now")).Lines));
    }

    [Fact]
    public void Lines_that_could_not_be_written_are_counted_and_reported_once()
    {
        var journal = new UnitJournal(Path);
        Directory.CreateDirectory(Path);
        journal.Append(Line("lost"));
        journal.Append(Line("lost as well"));
        Directory.Delete(Path);

        journal.Append(Line("one"));
        journal.Append(Line("two"));

        Assert.Equal(["2 lines were lost here: they could not be written.", "one", "two"], Texts(journal.ReadLast(10, JournalFilter.Everything).Lines));
    }

    [Fact]
    public void A_deleted_journal_begins_again_however_full_it_was()
    {
        var journal = new UnitJournal(Path, maximumBytes: 1000);
        for (int lines = 0; lines < 60; lines++)
        {
            Append(journal, 1, lines);
            journal.Delete();
            Assert.Empty(journal.ReadLast(10, JournalFilter.Everything).Lines);

            Append(journal, 1, 2);

            Assert.Equal(["1", "2"], Texts(journal.ReadLast(10, JournalFilter.Everything).Lines));
            Assert.False(File.Exists($"{Path}.1"));
        }
    }

    // The disk becomes full in the middle of a line.
    [Fact]
    public void A_line_is_written_completely_or_not_at_all()
    {
        using var file = new SmallStream(7);
        UnitJournal.WriteWhole(file, "one\n"u8.ToArray());
        Assert.Throws<IOException>(() => UnitJournal.WriteWhole(file, "second\n"u8.ToArray()));
        UnitJournal.WriteWhole(file, "3\n"u8.ToArray());

        Assert.Equal("one\n3\n", Encoding.UTF8.GetString(file.ToArray()));
    }

    [Fact]
    public void A_line_that_a_crash_has_cut_is_omitted()
    {
        var journal = new UnitJournal(Path);
        journal.Append(Line("whole"));
        File.AppendAllText(Path, "17000");

        Assert.Equal(["whole"], Texts(journal.ReadLast(10, JournalFilter.Everything).Lines));
    }

    [Theory]
    [InlineData("<3>disk on fire", 3, "disk on fire")]
    [InlineData("<7>", 7, "")]
    [InlineData("<8>no priority", 6, "<8>no priority")]
    [InlineData("<3 almost", 6, "<3 almost")]
    [InlineData("plain", 6, "plain")]
    public void A_line_may_contain_its_own_priority(string line, int priority, string text) =>
        Assert.Equal((priority, text), Priorities.TakePrefix(line, Priorities.Information));

    // journalctl -p: a single priority includes all more urgent ones.
    [Theory]
    [InlineData("err", 0, 3)]
    [InlineData("3", 0, 3)]
    [InlineData("debug", 0, 7)]
    [InlineData("warning..err", 3, 4)]
    [InlineData("3..5", 3, 5)]
    public void A_priority_is_a_name_a_number_or_a_range(string text, int highest, int lowest) => Assert.Equal((highest, lowest), Priorities.ParseRange(text));

    [Theory]
    [InlineData("loud")]
    [InlineData("8")]
    [InlineData("err..")]
    public void An_invalid_priority_is_refused(string text) => Assert.Null(Priorities.ParseRange(text));

    /// <summary>A stream that accepts a limited number of bytes. A longer write stores only its beginning.</summary>
    private sealed class SmallStream(int room) : MemoryStream
    {
        public override void Write(ReadOnlySpan<byte> buffer) => Write(buffer.ToArray(), 0, buffer.Length);

        public override void Write(byte[] buffer, int offset, int count)
        {
            int taken = Math.Min(count, room - (int)Length);
            base.Write(buffer, offset, taken);
            if (taken < count)
            {
                throw new IOException("no space left");
            }
        }
    }

    [Fact]
    public void A_reader_that_the_rotation_has_overtaken_gets_a_notice()
    {
        var journal = new UnitJournal(Path, maximumBytes: 100);
        var start = journal.FindBounds().Start;
        Append(journal, 1, 100);

        Assert.Contains(UnitJournal.LossNotice, journal.ReadOn(start, JournalFilter.Everything).Lines[0].Text, StringComparison.Ordinal);
    }

    [Fact]
    public void Large_files_are_read_in_parts_without_a_gap()
    {
        var journal = new UnitJournal(Path, maximumBytes: 5 << 20);
        string[] written = [.. Enumerable.Range(0, 1000).Select(number => $"{number}".PadRight(10_000))];
        journal.Append([.. written.Select(text => Line(text))]);

        var parts = new List<string[]>();
        for (var (next, end) = journal.FindBounds(); next.IsBefore(end);)
        {
            (var lines, next) = journal.ReadOn(next, JournalFilter.Everything);
            parts.Add(Texts(lines));
        }

        Assert.Equal(3, parts.Count);
        Assert.Equal(written, parts.SelectMany(part => part));
    }

    private static JournalLine Line(string text, int priority = Priorities.Information) => new(DateTimeOffset.UnixEpoch, "now", priority, 1, "a", text);

    private static void Append(UnitJournal journal, int first, int last)
    {
        for (int number = first; number <= last; number++)
        {
            journal.Append(Line($"{number}"));
        }
    }

    private static string[] Texts(IReadOnlyList<JournalLine> lines) => [.. lines.Select(line => line.Text)];
}
