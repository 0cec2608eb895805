using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Journals;
using Coreutil.Fleetctl.Operations;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Applets.Fleetctl.Apps;

// docs/guides/deployments.md: the lines that explain a failed deployment. Here a line of the unit manager begins with ">".
public sealed class FailureReportTests
{
    [Theory]
    [InlineData("code=exited, status=2/INVALIDARGUMENT", "web exited with code 2.")]
    [InlineData("code=killed, status=9/KILL", "web was killed by signal 9.")]
    [InlineData("code=exited, status=203/EXEC", "Check the path")]
    public void The_end_of_the_program_is_explained(string end, string words) => Format($">web: Main process exited, {end}").Says(words);

    [Fact]
    public void Only_the_first_run_of_the_new_version_is_shown()
    {
        const string Exit = "web: Main process exited, code=exited, status=1";

        string report = Format(
            "old", ">Stopping web...", ">web: Main process exited, code=killed, status=15", ">Stopped web.", ">web: Consumed 1s",
            "no config", $">{Exit}", ">web: Killing process 7", ">web: Scheduled restart job", "again");

        Assert.Equal($"web exited with code 1. Its last lines:\n  no config\n  {Exit}\n", report);
    }

    [Fact]
    public void The_words_of_the_program_are_not_taken_for_those_of_the_manager() => Assert.Equal(
        "The last lines of web:\n  Stopping workers\n  a process exited, code=exited, status=1\n",
        Format("Stopping workers", "a process exited, code=exited, status=1"));

    [Fact]
    public void A_new_version_without_lines_has_no_report() => Assert.Equal("", Format("old", ">Stopping web...", ">Stopped web."));

    [Fact]
    public async Task Lines_from_before_the_deployment_are_left_out()
    {
        string[] journal =
            ["""{"__REALTIME_TIMESTAMP":"1000000","MESSAGE":"old"}""", """{"__REALTIME_TIMESTAMP":"3000000","MESSAGE":"new"}"""];
        var api = new FakeFleetApi { OpenJournal = (_, _) => journal.ToAsyncEnumerable() };
        var plan = new DeployPlan(DateTimeOffset.FromUnixTimeSeconds(2), Pace, Steps: []);
        var reason = new OperationReason(ReasonCode.NotHealthy, "", "web", "m1");

        string report = await FailureReport.ReadAsync(api, plan, reason, TestContext.Current.CancellationToken);

        Assert.Equal("The last lines of web:\n  new\n", report);
    }

    [Theory]
    [InlineData("web: Failed with result 'exit-code'.", "web exited with code 7.")]
    [InlineData("Stopping web...", "The last lines of web:")]
    [InlineData("Started web.", "The last lines of web:")]
    public void An_exit_that_the_journal_has_read_after_the_failure_counts_until_the_restore(string between, string beginning)
    {
        var (failure, later) = (DateTimeOffset.UnixEpoch, DateTimeOffset.MaxValue);
        JournalEntry[] entries =
        [
            new(failure, false, "no table"), new(later, true, between), new(later, false, "restored"),
            new(later, true, "web: Main process exited, code=exited, status=7"),
        ];

        string report = FailureReport.Format("web", FailureReport.CutAt(failure, entries));

        Assert.StartsWith(beginning, report, StringComparison.Ordinal);
        Assert.DoesNotContain("restored", report, StringComparison.Ordinal);
    }

    private static string Format(params string[] lines) =>
        FailureReport.Format("web", [.. lines.Select(line => new JournalEntry(default, line.StartsWith('>'), line.TrimStart('>')))]);
}
