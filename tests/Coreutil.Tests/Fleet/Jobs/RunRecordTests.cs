using Coreutil.Fleet.Jobs;

namespace Coreutil.Tests.Fleet.Jobs;

// docs/reference/job-rules.md: what the registry remembers of a timer.
public sealed class RunRecordTests
{
    private static readonly DateTimeOffset _start = DateTimeOffset.UnixEpoch.AddYears(50);
    private static readonly UnitRun _failed = new("m1", _start, RunResult.Failed, Ended: _start.AddMinutes(1));

    [Theory]
    [InlineData(-5, RunResult.Failed)]
    [InlineData(5, RunResult.Succeeded)]
    public void Only_a_later_retry_replaces_a_failure(int minute, RunResult shown) =>
        Assert.Equal(shown, new RunRecord(_failed).WithRetry(new("m1", _start.AddMinutes(minute), RunResult.Succeeded)).Last?.Result);

    [Fact]
    public void The_repair_of_a_wrong_clock_leaves_a_past_run_as_it_was()
    {
        var now = _start.AddHours(1);

        var rewound = new RunRecord(_failed, Mark: now.AddYears(1)).Rewind(now);

        Assert.Equal(new RunRecord(_failed, Mark: now), rewound);
    }

    [Theory]
    [InlineData("OnUnitActiveSec=1h", true)]
    [InlineData("OnBootSec=1h", false)]
    public void A_timer_without_a_calendar_repeats_if_it_counts_from_its_last_run(string line, bool repeats)
    {
        var schedule = TimerSchedule.Read("a.timer", new(UnitText.Read($"[Timer]\nOnActiveSec=1\n{line}\n")));

        Assert.Equal(repeats, schedule.Repeats(new(_failed, Since: _start)));
    }
}
