using Coreutil.Fleet.Jobs;
using Coreutil.Fleetctl.Journals;
using Coreutil.Fleetctl.Operations;
using Coreutil.Supervisor.Journal;
using Coreutil.Tests.Fleet;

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

    [Theory]
    [InlineData("-- No entries --", "lacks the end")]
    [InlineData("{\"MESS", "connection to fleetd broke")]
    public async Task A_journal_that_ends_early_is_reported(string line, string reason)
    {
        Assert.True(await ReadAsync([line]));
        Assert.Contains(reason, _screen.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_start_of_a_second_attempt_does_not_hide_the_loss_of_the_first() =>
        Assert.False(await ReadAsync([Entry(1, "a.service: Scheduled restart job", JournalLine.Own), _start, Entry(4, "c"), _end]));

    [Fact]
    public async Task A_NUL_stays_in_the_output_and_an_event_of_Podman_stays_out()
    {
        const string EndedByNul = """{"__REALTIME_TIMESTAMP":"2000000","MESSAGE":"a","_LINE_BREAK":"nul"}""";
        const string OfPodman = """{"__REALTIME_TIMESTAMP":"3000000","MESSAGE":"container died","PODMAN_EVENT":"died"}""";

        Assert.True(await ReadAsync([_start, EndedByNul, OfPodman, _end]));

        Assert.Equal("a\0", _screen.Output);
    }

    [Fact]
    public async Task Bytes_that_were_replaced_are_reported()
    {
        await ReadAsync([_start, """{"__REALTIME_TIMESTAMP":"2000000","MESSAGE":[255]}""", _end]);

        Assert.Contains("not UTF-8", _screen.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_skipped_job_shows_the_reason()
    {
        await ReadAsync([Entry(1, "a.service was skipped", JournalLine.Own)], note: "its condition has failed");

        Assert.Equal("a.service was skipped\n", _screen.Error);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(3, 3)]
    public async Task A_run_whose_output_is_incomplete_is_no_success(int ofJob, int ofFleetctl)
    {
        var cluster = new SketchedCluster();
        var ended = new UnitRun("m1", default, ofJob == 0 ? RunResult.Succeeded : RunResult.Failed, ExitCode: ofJob);
        cluster.Set(cluster.Run("a", "[X-Fleet]\nOnce=true\n") with { Runs = new(ended) });
        _api.Operations = cluster.Operations;
        _api.OpenJournal = (_, _) => new[] { Entry(4, "only the end"), _end }.ToAsyncEnumerable();

        var running = new JobRun(_api, _screen.Context, "a.service").RunAsync(new([]), TestContext.Current.CancellationToken);
        await _screen.Time.PassUntilAsync(running, step: TimeSpan.FromSeconds(1));

        Assert.Equal(ofFleetctl, await running);
    }

    [Fact]
    public async Task A_gap_that_unitd_reports_is_a_loss()
    {
        string notice = new JournalLine(DateTimeOffset.FromUnixTimeSeconds(4), "boot", 4, 0, JournalLine.Own, "gone").FormatJson("n1", "a");

        Assert.False(await ReadAsync([_start, notice, Entry(4, "c"), _end]));
    }

    private static string Entry(int second, string text, string program = "sh") =>
        new JournalLine(DateTimeOffset.FromUnixTimeSeconds(second), "boot", 6, 1, program, text).FormatJson("n1", "a.service");

    private Task<bool> ReadAsync(string[] first, string[]? later = null, string? note = null)
    {
        int reads = 0;
        _api.OpenJournal = (_, _) => (reads++ == 0 ? first : later ?? first).ToAsyncEnumerable();
        var output = new JobOutput(_api, _screen.Context with { Time = new EagerTime() }, "a.service", "m1");
        return output.FinishAsync(new UnitRun("m1", default, RunResult.Succeeded) { Note = note }, TestContext.Current.CancellationToken);
    }
}
