using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units;

namespace Coreutil.Tests.Fleet.Agent;

// fleetd(8), Services that come back. Something happens between the end of the pause and the start.
public sealed class UnitRetriesTests : IAsyncLifetime
{
    private const string Unit = "a.service";
    private readonly FakeMachine _machine = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask DisposeAsync() => _machine.DisposeAsync();

    public async ValueTask InitializeAsync()
    {
        await _machine.LoadAsync(Unit);
        _machine.Units.SetLaunched(Unit, isLaunched: true);
        _machine.Manager.Ends[Unit] = new(EndCause.Dependency, ["db.service"], RestartsAlways: true);
    }

    [Theory]
    [InlineData(Unit, false)]
    [InlineData("db.service", false)]
    [InlineData("other.service", true)]
    public async Task A_retry_undoes_no_stop_by_an_administrator(string stopped, bool starts)
    {
        _machine.Manager.Ends[stopped] = new(EndCause.Stopped, [], RestartsAlways: true);

        Assert.Equal((starts, starts), (await _machine.Retries.RetryAsync(Unit, Cancel), _machine.Manager.IsActive(Unit)));
    }

    [Fact]
    public async Task A_retry_undoes_no_stop_by_the_agent()
    {
        _machine.Units.Interrupt([Unit]);

        Assert.False(await _machine.Retries.RetryAsync(Unit, Cancel));
    }

    [Theory]
    [InlineData(StartResult.Done, true)]
    [InlineData(StartResult.Failed, false)]
    public async Task Only_a_failed_migration_holds_a_retry_back(StartResult migration, bool starts)
    {
        await _machine.LoadAsync("db.service", $"{FakeMachine.Text}Type=oneshot\n");
        _machine.Units.SetLaunched("db.service", isLaunched: true);
        _machine.Manager.EndStart("db.service", migration);

        Assert.Equal(starts, await _machine.Retries.RetryAsync(Unit, Cancel));
    }

    [Theory]
    [InlineData(5, false)]
    [InlineData(60, true)]
    public async Task A_machine_past_its_fence_retries_nothing(int fenceSeconds, bool starts)
    {
        var fence = _machine.NewFence(TimeSpan.FromSeconds(fenceSeconds));
        await _machine.AssignAsync((Unit, TargetState.Launched));
        await ObserveAsync();
        _machine.Time.Advance(TimeSpan.FromSeconds(10));
        await ObserveAsync();
        _machine.FollowEngine(RegistryLayout.Native);
        _machine.Run(_machine.Watch.RunAsync);
        await Eventually.IsTrueAsync(() => _machine.Watch.Orders is Orders.Assigned, "no orders arrive");

        _machine.Run(_machine.NewAgent(fence).RunAsync);
        await _machine.Time.UntilAwaitedAsync(TimeSpan.FromSeconds(5));

        Assert.Equal(starts, _machine.Manager.IsActive(Unit));

        Task ObserveAsync() =>
            _machine.Retries.ObserveAsync(Unit, _machine.Units.Current[Unit], new("loaded", "inactive", "dead"), Cancel);
    }
}
