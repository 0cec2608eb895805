using Coreutil.Applets.Fleetctl;
using Coreutil.Fleet.Jobs;
using Coreutil.Supervisor.Journal;

namespace Coreutil.Tests.Applets.Fleetctl;

// docs/reference/job-rules.md: the output of run.
public sealed class JobOutputTests
{
    private static readonly string _start = Entry(1, "Starting a.service...", JournalLine.Own);
    private static readonly string _end = Entry(9, "Finished a.service.", JournalLine.Own);

    private readonly FakeFleetApi _api = new();
    private readonly Screen _screen = new();

    [Fact]
    public async Task Tabs_carriage_returns_and_long_lines_arrive()
    {
        string piece = new('x', JournalLine.LongestText);
        const string OfJournald = """{"__REALTIME_TIMESTAMP":"3000000","MESSAGE":[99,13,100]}""";

        Assert.True(await ReadAsync([_start, Entry(2, "a\tb\r"), OfJournald, Entry(4, piece), Entry(4, "y"), _end]));
        Assert.Equal(($"a\tb\r\nc\rd\n{piece}y\n", ""), (_screen.Output, _screen.Error));
    }

    [Fact]
    public async Task A_second_read_continues_although_the_printed_lines_have_left_the_journal()
    {
        Assert.True(await ReadAsync([_start, Entry(2, "a"), Entry(3, "b")], [Entry(3, "b"), Entry(3, "b"), Entry(4, "c"), _end]));
        Assert.Equal(("a\nb\nb\nc\n", ""), (_screen.Output, _screen.Error));
    }

    [Fact]
    public async Task A_gap_between_two_reads_is_a_loss()
    {
        Assert.False(await ReadAsync([_start, Entry(2, "a")], [Entry(4, "c"), _end]));
        Assert.Equal("a\nc\n", _screen.Output);
        Assert.Contains("is incomplete", _screen.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_missing_start_is_a_loss() => Assert.False(await ReadAsync([Entry(4, "c"), _end]));

    [Fact]
    public async Task A_gap_that_unitd_reports_is_a_loss() =>
        Assert.False(await ReadAsync([_start, Entry(4, $"3 {UnitJournal.LossNotice}", JournalLine.Own), Entry(4, "c"), _end]));

    [Theory]
    [InlineData("-- No entries --", "lacks the end")]
    [InlineData("{\"MESS", "connection to fleetd broke")]
    public async Task A_journal_that_ends_early_is_reported(string line, string reason)
    {
        Assert.True(await ReadAsync([line]));
        Assert.Contains(reason, _screen.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_text_of_an_earlier_fleetd_is_printed_once()
    {
        const string Head = "Jan 02 03:04:05 n1";
        string[] first = [$"{Head} systemd[1]: Starting a...", $"{Head} sh[2]: a"];

        Assert.True(await ReadAsync(first, [.. first, $"{Head} sh[2]: b", $"{Head} systemd[1]: Finished a."]));
        Assert.Equal(("a\nb\n", ""), (_screen.Output, _screen.Error));
    }

    private static string Entry(int second, string text, string program = "sh") =>
        new JournalLine(DateTimeOffset.FromUnixTimeSeconds(second), "boot", 6, 1, program, text).FormatJson("n1", "a.service");

    private Task<bool> ReadAsync(string[] first, string[]? later = null)
    {
        int reads = 0;
        _api.OpenJournal = (_, _) => (reads++ == 0 ? first : later ?? first).ToAsyncEnumerable();
        var output = new JobOutput(_api, _screen.Context with { Time = new EagerTime() }, "a.service", "m1");
        return output.FinishAsync(new UnitRun("m1", default, RunResult.Succeeded), TestContext.Current.CancellationToken);
    }
}
