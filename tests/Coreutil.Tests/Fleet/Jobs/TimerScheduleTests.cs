using System.Globalization;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Tests.Fleet.Jobs;

/// <summary>When a timer with <c>Once=true</c> fires (docs/reference/job-rules.md).</summary>
public sealed class TimerScheduleTests
{
    private const string Nightly = "OnCalendar=03:00 UTC";

    private static readonly RunRecord _new = new(Since: At("01 12:00:00"));

    [Theory]
    [InlineData("", "02 03:00:00", true, 0)]
    [InlineData("", "02 03:01:00", true, 0)]
    [InlineData("", "02 03:01:01", false, 1)]
    [InlineData("", "04 03:00:05", true, 2)]
    [InlineData("Persistent=true", "02 17:00:00", true, 0)]
    [InlineData("Persistent=true", "04 17:00:00", true, 2)]
    public void A_late_firing_runs_only_with_Persistent_and_several_run_as_one(string line, string now, bool runs, int skipped) =>
        Assert.Equal(new Firing(At(now), runs, skipped), Read($"{Nightly}\n{line}").Decide(_new, At(now)));

    [Theory]
    [InlineData("02 02:59:58")]
    [InlineData("02 03:00:01")]
    [InlineData("03 02:59:59")]
    public void A_claimed_firing_is_not_due_again_whatever_the_clock_of_a_machine_says(string now) =>
        Assert.Null(Read($"{Nightly}\nPersistent=true").Decide(_new with { Mark = At("02 03:00:00") }, At(now)));

    [Fact]
    public void Delays_count_from_the_first_start_and_from_the_last_run_in_the_cluster()
    {
        var schedule = Read("OnBootSec=10min\nOnUnitInactiveSec=1h");
        var running = _new with { Mark = At("01 12:10:00"), Last = new("m1", At("01 12:10:00"), RunResult.Running) };
        var ended = running with { Last = running.Last! with { Result = RunResult.Succeeded, Ended = At("01 12:15:00") } };

        Assert.Equal([At("01 12:10:00"), null, At("01 13:15:00")], ((RunRecord[])[_new, running, ended]).Select(schedule.Next));
        Assert.Equal(new Firing(At("05 00:00:00"), Runs: true, Skipped: 0), schedule.Decide(ended, At("05 00:00:00")));
    }

    [Fact]
    public void A_random_delay_is_the_same_everywhere_and_skips_nothing()
    {
        const string Lines = $"{Nightly}\nRandomizedDelaySec=1h";
        var next = Read(Lines).Next(_new)!.Value;

        Assert.InRange(next, At("02 03:01:01"), At("02 04:00:00"));
        Assert.Null(Read(Lines).Decide(_new, next.AddSeconds(-1)));
        Assert.Equal(new Firing(At("02 03:00:00"), Runs: true, Skipped: 0), Read(Lines).Decide(_new, next));
    }

    [Fact]
    public void A_fast_timer_continues_after_a_pause_that_is_too_long_to_count()
    {
        var firing = Read("OnCalendar=*:*:* UTC").Decide(_new, At("20 00:00:00"))!.Value;

        Assert.Equal((At("20 00:00:00"), 10_000), (firing.Mark, firing.Skipped));
    }

    private static DateTimeOffset At(string dayAndTime) => DateTimeOffset.Parse($"2026-03-{dayAndTime}Z", CultureInfo.InvariantCulture);

    private static TimerSchedule Read(string lines)
    {
        var schedule = TimerSchedule.Read("a.timer", new(UnitText.Read($"[Timer]\n{lines}\n")));
        Assert.Null(schedule.Unreadable);
        return schedule;
    }
}
