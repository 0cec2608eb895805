using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Supplies;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Tests.Fleet.Agent;

// A fenced unit starts on another machine only after it has stopped here, so the machine must know since when it is cut off.
public sealed class FenceTests : IAsyncDisposable
{
    private readonly FakeMachine _machine = new();

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    // systemd.service(5): the timeout applies to each stop command, and to the end of the processes.
    [Theory]
    [InlineData("ExecStart=/bin/x", 90)]
    [InlineData("ExecStart=/bin/x\nTimeoutStopSec=5", 5)]
    [InlineData("ExecStart=/bin/x\nTimeoutSec=1min", 60)]
    [InlineData("ExecStart=/bin/x\nTimeoutSec=1min\nTimeoutStopSec=7", 7)]
    [InlineData("ExecStart=/bin/x\nExecStop=/bin/y\nTimeoutStopSec=5", 10)]
    [InlineData("ExecStart=/bin/x\nExecStop=/bin/y\nExecStop=/bin/z\nExecStopPost=/bin/z\nTimeoutStopSec=5", 20)]
    [InlineData("ExecStart=/bin/x\nTimeoutStopSec=nonsense", 90)]
    [InlineData("ExecStart=/bin/x\nTimeoutStopSec=infinity", null)]
    [InlineData("ExecStart=/bin/x\nTimeoutStopSec=0", null)]
    public void The_longest_stop_is_computed_from_the_units_settings(string lines, int? seconds)
    {
        var parsed = Assert.IsType<UnitFileResult.Parsed>(UnitFileParser.Parse($"[Service]\n{lines}\n"));

        Assert.Equal(seconds is { } known ? TimeSpan.FromSeconds(known) : Holds.Forever, StopTime.LongestOf(parsed.File));
    }

    // If the engine cannot read the time, it must not move the units of this machine.
    [Theory]
    [InlineData("0", 0)]
    [InlineData("115", 115)]
    [InlineData("3153600000", null)]
    [InlineData("99999999999999999999999999", null)]
    [InlineData("soon", null)]
    public void An_unreadable_time_counts_as_infinite(string text, int? seconds) =>
        Assert.Equal(seconds is { } known ? TimeSpan.FromSeconds(known) : Holds.Forever, Holds.Read(text));

    [Fact]
    public void A_timer_needs_no_time_to_stop() =>
        Assert.Equal(TimeSpan.Zero, StopTime.LongestOf(((UnitFileResult.Parsed)UnitFileParser.Parse("[Timer]\nOnCalendar=daily\n")).File));

    [Fact]
    public void The_fence_is_kept_for_the_next_fleetd_of_the_same_boot()
    {
        Fence("a.service");
        _machine.Time.Advance(TimeSpan.FromSeconds(3));

        Assert.True(_machine.NewFence(TimeSpan.FromSeconds(3)).Bars("a.service"));
        Assert.Null(new FenceRecord(_machine.PathOf("fence"), "another boot").Read());
    }

    [Fact]
    public void A_unit_that_leaves_stays_fenced_until_it_is_gone()
    {
        var fence = Fence("a.service", "b.service");
        var local = new Dictionary<string, LocalUnit> { ["a.service"] = new("", IsLaunched: true) };

        fence.Follow(new(IsStandby: false, []), local);

        Assert.Equal(["a.service"], fence.Units);
    }

    [Theory]
    [InlineData(2, false)]
    [InlineData(3, true)]
    public void An_outage_puts_the_fence_off_only_before_its_time(int seconds, bool isDue)
    {
        var fence = Fence("a.service");
        _machine.Time.Advance(TimeSpan.FromSeconds(seconds));

        fence.OnOutage(_machine.Time.GetTimestamp());
        _machine.Time.Advance(TimeSpan.FromSeconds(2));

        Assert.Equal(isDue, fence.IsStopDue);
    }

    [Fact]
    public void Under_an_engine_that_chooses_no_units_the_setting_fences_all_and_through_each_outage()
    {
        var fence = Fence("a.service");
        Assert.True(fence.CanOutlastOutage);

        fence.Follow(new(IsStandby: false, [new("b.service", "", TargetState.Launched)]), _machine.Units.Current);

        Assert.Equal(["b.service"], fence.Units);
        Assert.False(fence.CanOutlastOutage);
    }

    // This fleetd was started while the machine was cut off, so it never registered.
    [Fact]
    public async Task A_fleetd_that_never_reached_the_store_fences_the_units_of_its_predecessor()
    {
        await _machine.Manager.LoadAsync("a.service", FakeMachine.Text, CancellationToken.None);
        await _machine.Manager.StartAsync("a.service", CancellationToken.None);
        Fence("a.service");
        _machine.Guard(_machine.NewFence(TimeSpan.FromSeconds(3)));
        for (int second = 0; second < 2; second++)
        {
            await _machine.Time.PassAsync(TimeSpan.FromSeconds(1));
            Assert.True(_machine.Manager.IsActive("a.service"));
        }

        await _machine.Time.PassAsync(TimeSpan.FromSeconds(1));
        await Eventually.IsTrueAsync(() => !_machine.Manager.IsActive("a.service"), "the unit is not stopped");
    }

    [Fact]
    public async Task A_fence_waits_for_no_delay_and_leaves_a_finished_command_alone()
    {
        await LaunchAsync("a.service", "[Service]\nExecStart=/a\n[X-Fleet]\nAnnounce=/a\nAnnouncePort=1\nAnnounceDelaySec=30\n");
        await LaunchAsync("migrate.service", "[Service]\nType=oneshot\nExecStart=/migrate\n");
        _machine.Manager.Become("migrate.service", "inactive", "dead");
        _machine.Manager.EndStart("migrate.service", StartResult.Done);
        await _machine.Publisher.PublishAsync(CancellationToken.None);
        await LaunchAsync("unreadable.service", "[Service]\nExecStart=/b\n");
        _machine.Manager.Become("unreadable.service", "failed", "failed");
        var timeout = new TaskCompletionSource();
        _machine.Manager.Pauses["ReadEnd"] = timeout.Task;
        _machine.Manager.Failures["ReadEnd"] = "timeout";
        var fence = Fence("a.service", "migrate.service", "unreadable.service");
        _machine.Time.Advance(TimeSpan.FromSeconds(4));

        _machine.Guard(fence);

        await Eventually.IsTrueAsync(() => _machine.Units.Current["a.service"] is { IsLaunched: false }, "the unit is not stopped");
        timeout.SetResult();
        await Eventually.IsTrueAsync(() => !_machine.Units.Current["unreadable.service"].IsLaunched, "the failed unit is not fenced");
        Assert.False(_machine.Units.Current["migrate.service"].NeedsStart);

        async Task LaunchAsync(string name, string text)
        {
            await _machine.Manager.LoadAsync(name, text, CancellationToken.None);
            await _machine.Units.ReadAsync(CancellationToken.None);
            await _machine.Units.LaunchAsync(name, CancellationToken.None);
        }
    }

    [Fact]
    public async Task A_replaced_machine_stops_its_units_even_without_a_fence()
    {
        await _machine.Manager.LoadAsync("a.service", FakeMachine.Text, CancellationToken.None);
        await _machine.Manager.StartAsync("a.service", CancellationToken.None);
        _machine.Guard(_machine.NewFence());
        _machine.Watch.OnBeatLost();
        await _machine.Time.PassAsync(TimeSpan.FromSeconds(1));
        await _machine.Time.UntilAwaitedAsync(TimeSpan.FromSeconds(1));
        Assert.True(_machine.Manager.IsActive("a.service"));

        _machine.Watch.OnBeatLost(isReplaced: true);
        _machine.Time.Advance(TimeSpan.FromSeconds(1));
        await Eventually.IsTrueAsync(() => !_machine.Manager.IsActive("a.service"), "the unit is not stopped");
        Assert.Equal(1, _machine.Log.Count("has taken this one's place"));
    }

    /// <summary>Returns a fence that stops these units after three seconds.</summary>
    private UnitFence Fence(params string[] names)
    {
        var fence = _machine.NewFence(TimeSpan.FromSeconds(3));
        fence.Follow(new(IsStandby: false, []) { Fenced = [.. names] }, _machine.Units.Current);
        return fence;
    }
}
