using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Requests;
using Coreutil.Supervisor.Supervision;

namespace Coreutil.Tests.Supervisor;

/// <summary>How the change of one unit affects others (systemd.unit(5)).</summary>
public sealed class UnitConsequencesTests : IAsyncLifetime
{
    private readonly SupervisedHost _host = new();

    public async ValueTask InitializeAsync() => await _host.BootAsync();

    public ValueTask DisposeAsync() => _host.DisposeAsync();

    [Theory]
    [InlineData("BindsTo=b.service\nAfter=b.service", "deactivating/stop-sigterm")]
    [InlineData("BindsTo=b.service\nAfter=b.service", "deactivating/stop-sigterm", 1)]
    [InlineData("StopPropagatedFrom=b.service", "deactivating/stop-sigterm")]
    [InlineData("StopPropagatedFrom=b.service", "deactivating/stop-sigterm", 1)]
    [InlineData("Requires=b.service\nAfter=b.service", "active/running")]
    [InlineData("PartOf=b.service", "active/running")]
    [InlineData("Wants=b.service", "active/running")]
    public async Task Only_a_bound_unit_follows_another_one_that_ends_by_itself(string dependency, string state, int status = 0)
    {
        _host.Write("a.service", $"[Unit]\n{dependency}\n[Service]\nExecStart=/a\n");
        _host.Write("b.service", "[Service]\nExecStart=/b\n");
        await _host.DoAsync("start", "b.service");

        // An earlier stop by a user must not affect the next run.
        await _host.DoAsync("stop", "b.service");
        await _host.DieAsync("/b", Signals.Terminate);
        await _host.DoAsync("start", "b.service");
        await _host.DoAsync("start", "a.service");

        await _host.ExitAsync("/b", status);

        Assert.Equal($"{state} {(status == 0 ? "inactive/dead" : "failed/failed")}", await _host.StatesAsync("a.service", "b.service"));
    }

    // Without After= the bound unit may already be active when the other one fails.
    [Fact]
    public async Task A_bound_unit_is_stopped_when_the_other_one_cannot_start()
    {
        _host.Write("a.service", "[Unit]\nBindsTo=b.service\n[Service]\nExecStart=/a\n");
        _host.Write("b.service", "[Service]\nExecStart=/b\nEnvironmentFile=/nonexistent\n");

        await _host.DoAsync("start", "a.service");

        Assert.Equal("deactivating/stop-sigterm failed/failed", await _host.StatesAsync("a.service", "b.service"));
    }

    [Fact]
    public async Task A_changed_file_may_add_a_dependency()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        _host.Write("b.service", "[Service]\nExecStart=/b\n");
        await _host.DoAsync("start", "a.service", "b.service");
        _host.Write("a.service", "[Unit]\nPartOf=b.service\n[Service]\nExecStart=/a\n");
        await _host.DoAsync("daemon-reload");

        await _host.DoAsync("stop", "b.service");

        Assert.Equal("deactivating/stop-sigterm deactivating/stop-sigterm", await _host.StatesAsync("a.service", "b.service"));
    }

    [Fact]
    public async Task An_unloaded_unit_has_no_dependencies()
    {
        _host.Write("b.service", "[Service]\nExecStart=/b\n");
        await _host.LoadAsync("a.target", "[Unit]\nWants=b.service\n");
        await _host.DoAsync("start", "a.target");
        await _host.DoAsync("unload", "a.target");

        await _host.ExitAsync("/b");

        Assert.Equal("inactive/dead", await _host.StatesAsync("b.service"));
    }

    // A restart does not count as an end. The bound unit is restarted too.
    [Fact]
    public async Task A_bound_unit_is_restarted_with_the_other_one()
    {
        _host.Write("a.service", "[Unit]\nBindsTo=b.service\nAfter=b.service\n[Service]\nExecStart=/a\n");
        _host.Write("b.service", "[Service]\nExecStart=/b\nRestart=always\nRestartSec=1\n");
        await _host.DoAsync("start", "a.service");
        for (int life = 0; life < 2; life++)
        {
            _host.Children.TakeLog();
            await _host.ExitAsync("/b", 1);
            await _host.PassAsync(TimeSpan.FromSeconds(1));
            await _host.DieAsync("/a", Signals.Terminate);

            Assert.Equal(["15 /a", "18 /a", "/b", "/a"], _host.Children.TakeLog());
            Assert.Equal("active/running active/running", await _host.StatesAsync("a.service", "b.service"));
        }
    }

    [Fact]
    public async Task Each_failure_starts_the_OnFailure_units()
    {
        _host.Write("a.service", "[Unit]\nOnFailure=f.service\nOnSuccess=s.service\n[Service]\nExecStart=/a\n");
        _host.Write("f.service", "[Service]\nType=oneshot\nExecStart=/failed\n");
        _host.Write("s.service", "[Service]\nType=oneshot\nExecStart=/succeeded\n");
        foreach (int status in (int[])[3, 0, 4])
        {
            string told = status == 0 ? "/succeeded" : "/failed";
            await _host.DoAsync("start", "a.service");
            await _host.ExitAsync("/a", status);

            Assert.Equal(["/a", told], _host.Children.TakeLog());
            Assert.Equal(("a.service", $"{status}"), (_host.Children.Find(told).Variable("MONITOR_UNIT"), _host.Children.Find(told).Variable("MONITOR_EXIT_STATUS")));
            await _host.ExitAsync(told);
        }
    }

    // systemd-analyze verify of systemd 252: "Dependency OnFailure=a.service is dropped."
    [Theory]
    [InlineData("a.service", "OnFailure=a.service", 1, "failed/failed")]
    [InlineData("a.service", "OnSuccess=%n", 0, "inactive/dead")]
    [InlineData("a@1.service", "OnFailure=a@.service", 1, "failed/failed")]
    public async Task A_unit_that_names_itself_does_not_start_after_its_own_end(string unit, string line, int status, string state)
    {
        _host.Write(unit, $"[Unit]\n{line}\n[Service]\nExecStart=/a\n");
        await _host.DoAsync("start", unit);

        await _host.ExitAsync("/a", status);

        Assert.Equal(["/a"], _host.Children.TakeLog());
        Assert.Equal(state, await _host.StatesAsync(unit));
    }

    [Fact]
    public async Task Units_that_start_each_other_on_failure_end_at_their_start_limit()
    {
        WriteFailingPair(limit: "StartLimitBurst=3");

        await _host.DoAsync("start", "a.service");

        Assert.Equal("failed/failed failed/failed", await _host.StatesAsync("a.service", "b.service"));
        _host.AssertNothingIsAwaited();
    }

    [Fact]
    public async Task Units_that_start_each_other_without_end_hold_up_no_other_work()
    {
        WriteFailingPair(limit: "StartLimitIntervalSec=0");
        _host.Write("c.service", "[Service]\nExecStart=/c\n");

        await _host.DoAsync("start", "a.service");
        await _host.DoAsync("start", "c.service");
        await _host.PassAsync(TimeSpan.FromSeconds(1));
        Assert.Equal(1, await _host.AskAsync(supervisor => supervisor.JobCount));
        Assert.Contains(TimeSpan.FromSeconds(1), _host.Time.Awaited);
        await _host.DoAsync("stop", "a.service", "b.service");

        Assert.Equal(0, await _host.AskAsync(supervisor => supervisor.JobCount));
        Assert.Equal("active/running", await _host.StatesAsync("c.service"));
    }

    // Each start fails at once, without a process.
    private void WriteFailingPair(string limit)
    {
        const string service = "[Service]\nEnvironmentFile=/missing\nExecStart=/never\n";
        _host.Write("a.service", $"[Unit]\nOnFailure=b.service\n{limit}\n{service}");
        _host.Write("b.service", $"[Unit]\nOnFailure=a.service\n{limit}\n{service}");
    }

    // When the failure of an inactive unit is reset, this does not count as a success.
    [Fact]
    public async Task A_reset_failure_does_not_count_as_a_success()
    {
        _host.Write("a.service", "[Unit]\nOnSuccess=s.service\n[Service]\nExecStart=/a\n");
        _host.Write("s.service", "[Service]\nExecStart=/succeeded\n");
        await _host.DoAsync("start", "a.service");
        await _host.ExitAsync("/a", 1);
        await _host.DoAsync("reset-failed", "a.service");

        Assert.Equal("inactive/dead", await _host.StatesAsync("a.service"));
        Assert.Equal(["/a"], _host.Children.TakeLog());
    }

    [Fact]
    public async Task An_unneeded_unit_is_stopped()
    {
        _host.Write("a.service", "[Unit]\nWants=n.service\n[Service]\nExecStart=/a\n");
        _host.Write("b.service", "[Unit]\nRequires=n.service\n[Service]\nExecStart=/b\n");
        _host.Write("n.service", "[Unit]\nStopWhenUnneeded=yes\n[Service]\nExecStart=/needed\n");
        await _host.DoAsync("start", "a.service");
        await _host.DoAsync("start", "b.service");
        await _host.ExitAsync("/a");
        Assert.Equal("active/running", await _host.StatesAsync("n.service"));

        await _host.ExitAsync("/b");

        Assert.Equal("deactivating/stop-sigterm", await _host.StatesAsync("n.service"));
    }

    [Fact]
    public async Task A_conflicting_unit_is_stopped_before_the_start()
    {
        _host.Write("a.service", "[Unit]\nConflicts=b.service\nAfter=b.service\n[Service]\nExecStart=/a\n");
        _host.Write("b.service", "[Service]\nExecStart=/b\n");
        await _host.DoAsync("start", "b.service");

        await _host.DoAsync("start", "a.service");
        Assert.Equal(["/b", "15 /b", "18 /b"], _host.Children.TakeLog());
        await _host.DieAsync("/b", Signals.Terminate);

        Assert.Equal(["/a"], _host.Children.TakeLog());
        Assert.Equal("active/running inactive/dead", await _host.StatesAsync("a.service", "b.service"));
    }

    [Fact]
    public async Task A_reload_is_propagated()
    {
        _host.Write("a.service", "[Unit]\nPropagatesReloadTo=b.service\n[Service]\nExecStart=/a\nExecReload=/reload-a\n");
        _host.Write("b.service", "[Service]\nExecStart=/b\nExecReload=/reload-b\n");
        await _host.DoAsync("start", "a.service", "b.service");
        for (int i = 0; i < 2; i++)
        {
            _host.Children.TakeLog();
            await _host.DoAsync("reload", "a.service");
            Assert.Equal(["/reload-a", "/reload-b"], _host.Children.TakeLog());
            await _host.ExitAsync("/reload-a");
            await _host.ExitAsync("/reload-b");
        }

        Assert.Equal("active/running active/running", await _host.StatesAsync("a.service", "b.service"));
    }

    // Before the wait for its restart a service is failed for a moment, as in systemd.
    [Fact]
    public async Task A_monitor_sees_each_state()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\nExecStartPre=/pre\nRestart=on-failure\nRestartSec=1\n");
        var seen = new List<string>();
        var following = FollowAsync();
        await _host.DoAsync("start", "a.service");
        await _host.ExitAsync("/pre");
        await _host.ExitAsync("/a", 1);

        await following.WaitAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);

        Assert.Equal(["inactive/dead", "activating/start-pre", "active/running", "failed/failed", "activating/auto-restart"], seen);
        Assert.Equal(0, await _host.AskAsync(supervisor => supervisor.MonitorCount));

        async Task FollowAsync()
        {
            await foreach (var row in _host.MonitorAsync())
            {
                seen.Add($"{row.ActiveState}/{row.SubState}");
                if (row.SubState == "auto-restart")
                {
                    return;
                }
            }
        }
    }

    // A waiting client reads the generation after each signal. A signal that stays set would make it read in an endless loop.
    [Fact]
    public void A_change_wakes_those_who_wait_for_it_and_not_those_who_wait_for_the_next_one()
    {
        var feed = new ChangeFeed(generation: 5);
        for (int change = 0; change < 2; change++)
        {
            var next = feed.Next;
            Assert.False(next.IsCompleted);
            feed.Advance();
            Assert.True(next.IsCompleted);
        }
    }

    // fleet's agent waits with this number. It must miss no change, and must not wake without one.
    [Fact]
    public async Task Waiting_clients_wake_at_the_next_change_only()
    {
        _host.Write("a.service", "[Service]\nExecStart=/a\n");
        await _host.StatesAsync("a.service");
        long before = (await _host.DoAsync("states", "a.service")).Generation;
        for (int life = 0; life < 2; life++)
        {
            var waiting = _host.DoAsync(new UnitdRequest { Verb = "wait", Generation = before });
            await _host.PassAsync(TimeSpan.FromSeconds(10));
            Assert.False(waiting.IsCompleted);

            await _host.DoAsync("start", "a.service");
            Assert.True((await waiting).Generation > before);
            await _host.ExitAsync("/a");
            before = (await _host.DoAsync("states", "a.service")).Generation;
        }
    }
}
