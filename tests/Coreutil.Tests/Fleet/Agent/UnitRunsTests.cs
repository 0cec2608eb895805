using Coreutil.Fleet.Agent;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units;

namespace Coreutil.Tests.Fleet.Agent;

// When a job or a timer begins a run, and what counts as its result.
public sealed class UnitRunsTests : IAsyncDisposable
{
    private const string Unit = "a.service";
    private const string Timer = "a.timer";
    private const string Hourly = "[Timer]\nOnCalendar=hourly\n";
    private const string Once = "\n[X-Fleet]\nOnce=true\n";
    private readonly FakeMachine _machine = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private DateTimeOffset Now => _machine.Time.GetUtcNow();

    private RunEnds Ends => new(_machine.Manager, new(_machine.PathOf("runs")), Syncs, _machine.Time);

    private RunSyncs Syncs => new(worker: null, _machine.Units, _machine.Time);

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    [Fact]
    public async Task The_migration_of_a_failed_deployment_does_not_begin_late()
    {
        var job = await PlaceAsync(Unit, $"{FakeMachine.Text}Type=oneshot\n{Once}");
        await _machine.Registry.ChangeRunsAsync(Unit, found => found with { Withdrawn = job.Application.OnceHash }, Cancel);

        var refusal = await Assert.ThrowsAsync<InvalidDataException>(() => _machine.Runs.StartAsync(Unit, job, Cancel));

        Assert.Matches("its deployment has failed", refusal.Message);
        Assert.False(_machine.Manager.IsActive(Unit));
    }

    [Fact]
    public async Task A_firing_is_not_used_up_while_its_service_is_not_loaded()
    {
        await _machine.Runs.StartAsync(Timer, await PlaceAsync(Timer, Hourly + Once), Cancel);
        var before = await ObserveTimerAsync();

        _machine.Time.Advance(before.Next!.Value - Now);

        Assert.Equal(before, await ObserveTimerAsync());
    }

    [Theory]
    [InlineData(Hourly)]
    [InlineData(Hourly + Once)]
    public async Task A_running_timer_follows_a_clock_that_is_set_back_by_a_year(string text)
    {
        _machine.Time.DateError = TimeSpan.FromDays(365);
        await _machine.Runs.StartAsync(Timer, await PlaceAsync(Timer, text), Cancel);
        await ObserveTimerAsync();

        _machine.Time.DateError = TimeSpan.Zero;

        Assert.False((await ObserveTimerAsync()).IsFarAhead(Now));
    }

    [Theory]
    [InlineData(false, RunResult.Succeeded)]
    [InlineData(true, null)]
    public async Task A_start_by_hand_mends_a_failed_run_unless_it_was_skipped(bool wasSkipped, RunResult? result)
    {
        await _machine.LoadAsync(Unit);
        var failed = Ends.Fail(new(FakeMachine.Id, Now, RunResult.Running), "it failed");
        (_machine.Manager.LastRun, _machine.Manager.WasSkipped) = (new(Now.AddSeconds(1), ExitCode: 0), wasSkipped);

        Assert.Equal(result, (await Ends.FindRetryAsync(Unit, failed, FakeMachine.Id, Cancel))?.Result);
    }

    [Theory]
    [InlineData(-1, RunResult.Succeeded)]
    [InlineData(1, RunResult.Failed)]
    public async Task A_skip_neither_inherits_an_earlier_failure_nor_hides_that_of_its_run(int failedAfter, RunResult result)
    {
        await _machine.LoadAsync(Unit);
        _machine.Manager.Become(Unit, "failed", "failed");
        _machine.Manager.EndStart(Unit, StartResult.Done);
        (_machine.Manager.LastRun, _machine.Manager.WasSkipped) = (new(Now.AddSeconds(failedAfter), ExitCode: 1), true);

        var end = await Ends.OfStartAsync(Unit, new(FakeMachine.Id, Now, RunResult.Running), isStopping: false, Cancel);
        Assert.Equal(result, end?.Result);
    }

    [Fact]
    public async Task A_stopped_service_that_another_one_wants_is_barred_unless_a_timer_starts_it()
    {
        var stops = new UserStops(_machine.Manager, _machine.Units, _machine.PathOf("stopped"));
        var orders = new Assignment(IsStandby: false, [new(Unit, "00", TargetState.Loaded) { StopId = "1" }]);
        await _machine.LoadAsync(Unit);
        await _machine.LoadAsync("web.service", $"[Unit]\nWants={Unit}\n");
        Assert.Single(stops.PlanBars(orders, loaded: []));

        await _machine.LoadAsync(Timer, Hourly);

        Assert.Empty(stops.PlanBars(orders, loaded: []));
    }

    private async Task<LocalUnit> PlaceAsync(string name, string text)
    {
        await _machine.ScheduleAsync(name, text);
        return await _machine.LoadAsync(name, text);
    }

    private async Task<RunRecord> ObserveTimerAsync()
    {
        await _machine.Runs.ObserveAsync(Timer, _machine.Units.Current[Timer], Cancel);
        return _machine.Keys.ReadRegistry(_machine.Layout).Jobs[Timer].Runs;
    }
}
