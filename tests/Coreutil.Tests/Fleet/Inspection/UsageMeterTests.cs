using Coreutil.Fleet.Agent.Inspection;
using Coreutil.Fleet.Inspection;
using static Coreutil.Tests.Fleet.Inspection.WorkloadBench;

namespace Coreutil.Tests.Fleet.Inspection;

// The figures of fleetctl top.
public sealed class UsageMeterTests : IAsyncDisposable
{
    private readonly WorkloadBench _bench = new();
    private readonly SteppedTime _time = new();

    public ValueTask DisposeAsync() => _bench.DisposeAsync();

    [Fact]
    public async Task Callers_share_a_measurement_only_while_it_lasts()
    {
        await _bench.StartAsync();
        var meter = new UsageMeter(_bench.Workloads, "m1", _time);
        var first = meter.MeasureAsync(Cancel);

        var second = await MeasureAsync(meter);

        Assert.Same(await first.Soon(), second);
        Assert.True(second.Units is [{ Name: Unit, Cpu: < 0.5, Memory: > 0, Error: null }]);
        Assert.NotSame(second, await MeasureAsync(meter));
    }

    [Theory]
    [InlineData(true, "does not see the cgroup")]
    [InlineData(false, "does not run")]
    public async Task A_container_gets_a_reason_and_not_the_figures_of_another_process(bool isRunning, string reason)
    {
        await _bench.StartAsync(InContainer);
        await _bench.StartDockerAsync(isRunning ? _bench.Pid : 0);

        var usage = await MeasureAsync(new(_bench.Workloads, "m1", _time));

        Assert.Matches(reason, Assert.Single(usage.Units).Error);
    }

    private async Task<MachineUsage> MeasureAsync(UsageMeter meter)
    {
        var measuring = meter.MeasureAsync(Cancel);
        await _time.PassUntilAsync(measuring, TimeSpan.FromSeconds(1));
        return await measuring;
    }
}
