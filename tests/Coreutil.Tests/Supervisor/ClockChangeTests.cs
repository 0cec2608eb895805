namespace Coreutil.Tests.Supervisor;

/// <summary>
/// The clock is changed while units wait: by the first answer of a time server, after a suspend, or by hand. It begins at 03:04:05 on January 2nd.
/// </summary>
public sealed class ClockChangeTests : IAsyncLifetime
{
    private readonly SupervisedHost _host = new();

    public async ValueTask InitializeAsync()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        await _host.BootAsync();
    }

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Theory]
    [InlineData(8, 55)]
    [InlineData(-2, 655)]
    public async Task A_calendar_timer_follows_the_clock(int hours, int minutes)
    {
        _host.Write("a.timer", "[Timer]\nOnCalendar=*-*-* 12:00\n");
        await _host.DoAsync("start", "a.timer");

        await SetAsync(TimeSpan.FromHours(hours));
        await _host.PassAsync(TimeSpan.FromMinutes(minutes));
        Assert.Empty(_host.Children.TakeLog());
        await _host.PassAsync(TimeSpan.FromMinutes(1));

        Assert.Equal(["/a"], _host.Children.TakeLog());
    }

    [Fact]
    public async Task A_stamp_that_a_wrong_clock_has_left_does_not_delay_a_timer()
    {
        _host.Write("a.timer", "[Timer]\nOnCalendar=12:00 UTC\nPersistent=true\n");
        await SetAsync(TimeSpan.FromDays(365));
        await _host.DoAsync("start", "a.timer");
        await _host.DoAsync("stop", "a.timer");
        await SetAsync(TimeSpan.FromDays(-365));

        await _host.DoAsync("start", "a.timer");
        await _host.PassAsync(TimeSpan.FromHours(9));

        Assert.Equal(["/a"], _host.Children.TakeLog());
    }

    [Fact]
    public async Task A_run_that_ends_in_the_repeated_hour_is_not_repeated()
    {
        _host.Write("a.timer", "[Timer]\nOnCalendar=02:30 Europe/Berlin\n");
        await SetAsync(new DateTimeOffset(2027, 10, 31, 0, 29, 0, TimeSpan.Zero) - _host.Time.GetUtcNow());
        await _host.DoAsync("start", "a.timer");
        await _host.PassAsync(TimeSpan.FromMinutes(1));
        await _host.PassAsync(TimeSpan.FromMinutes(45));

        await _host.ExitAsync("/a");
        await _host.PassAsync(TimeSpan.FromHours(1));

        Assert.Equal(["/a"], _host.Children.TakeLog());
    }

    [Fact]
    public async Task A_wait_that_ends_early_does_not_fire_before_the_calendar_time()
    {
        _host.Write("a.timer", "[Timer]\nOnCalendar=03:05:05 UTC\n");
        var due = _host.Time.GetUtcNow().AddMinutes(1);
        await _host.DoAsync("start", "a.timer");
        await SetAsync(TimeSpan.FromMilliseconds(-3));

        await _host.PassAsync(due.AddMilliseconds(-1) - _host.Time.GetUtcNow());
        Assert.Empty(_host.Children.TakeLog());
        await _host.PassAsync(TimeSpan.FromSeconds(1));

        Assert.Equal(["/a"], _host.Children.TakeLog());
    }

    // The timer elapses once, however many days were skipped.
    [Theory]
    [InlineData(9)]
    [InlineData(24 * 365 * 50)]
    public async Task A_time_that_the_clock_skips_counts_as_reached(int hours)
    {
        _host.Write("a.timer", "[Timer]\nOnCalendar=*-*-* 12:00\n");
        await _host.DoAsync("start", "a.timer");

        await SetAsync(TimeSpan.FromHours(hours));
        await _host.ExitAsync("/a");
        await _host.PassAsync(TimeSpan.FromHours(2));

        Assert.Equal(["/a"], _host.Children.TakeLog());
        Assert.Equal("active/waiting", await _host.StatesAsync("a.timer"));
    }

    [Theory]
    [InlineData("OnActiveSec=600")]
    [InlineData("OnStartupSec=600")]
    [InlineData("OnUnitInactiveSec=600")]
    public async Task A_change_of_the_clock_does_not_change_a_delay(string setting)
    {
        await _host.DoAsync("start", "a.service");
        await _host.ExitAsync("/a");
        _host.Children.TakeLog();
        _host.Write("a.timer", $"[Timer]\n{setting}\n");
        await _host.DoAsync("start", "a.timer");
        foreach (int days in (int[])[10_000, -3])
        {
            await SetAsync(TimeSpan.FromDays(days));
            await _host.PassAsync(TimeSpan.FromMinutes(4));
        }

        Assert.Empty(_host.Children.TakeLog());
        await _host.PassAsync(TimeSpan.FromMinutes(2));

        Assert.Equal(["/a"], _host.Children.TakeLog());
    }

    // The next supervisor reads the times from files.
    [Theory]
    [InlineData(10_000)]
    [InlineData(-10_000)]
    public async Task The_timeouts_of_a_service_keep_their_length_across_a_crash(int days)
    {
        _host.Write("b.service", "[Service]\nExecStart=/b\nRestart=always\nRestartSec=60\n");
        _host.Write("c.service", "[Service]\nExecStart=/c\nWatchdogSec=60\n");
        await _host.DoAsync("start", "b.service", "c.service");
        await _host.ExitAsync("/b");
        await SetAsync(TimeSpan.FromDays(days));

        await _host.ReplaceSupervisorAsync(isAsked: false);
        await _host.PassAsync(TimeSpan.FromSeconds(50));
        Assert.Equal("activating/auto-restart active/running", await _host.StatesAsync("b.service", "c.service"));
        await _host.PassAsync(TimeSpan.FromSeconds(10));

        Assert.Equal("active/running deactivating/stop-watchdog", await _host.StatesAsync("b.service", "c.service"));
    }

    // Otherwise a service that a timer starts every minute would be refused for an hour.
    [Fact]
    public async Task Starts_before_the_clock_was_set_back_no_longer_count()
    {
        _host.Write("a.service", "[Unit]\nStartLimitBurst=2\nStartLimitIntervalSec=10\n[Service]\nExecStart=/a\n");
        for (int i = 0; i < 5; i++)
        {
            await _host.DoAsync("start", "a.service");
            await _host.ExitAsync("/a", 1);
            await SetAsync(TimeSpan.FromHours(-1));
            await _host.PassAsync(TimeSpan.FromMinutes(1));
        }

        Assert.Equal(5, _host.Children.TakeLog().Length);
    }

    private async Task SetAsync(TimeSpan by)
    {
        _host.Time.DateError += by;
        await _host.LookAsync();
    }
}
