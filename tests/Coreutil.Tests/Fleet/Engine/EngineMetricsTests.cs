using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Tests.Fleet.Engine;

public sealed class EngineMetricsTests
{
    [Fact]
    public void Decisions_and_passes_are_summed_and_a_leadership_ends()
    {
        var metrics = new EngineMetrics();
        for (int pass = 1; pass <= 2; pass++)
        {
            metrics.OnLeadership(isLeader: true, DateTimeOffset.UnixEpoch.AddSeconds(pass));
            metrics.OnDecision(new Decision.Schedule("a.service", "m1", ""));
            metrics.OnDecision(new Decision.Unschedule("a.service", "m1", ""));
            metrics.OnDecision(new Decision.Unschedule("b.service", "m1", ""));
            metrics.OnPass(TimeSpan.FromSeconds(1.5));
            Assert.Equal(new EngineMetrics.Numbers(LeaderSince: pass, Scheduled: pass, Unscheduled: 2 * pass, Passes: pass, PassSeconds: 1.5 * pass), metrics.Current);
        }

        metrics.OnLeadership(isLeader: false, DateTimeOffset.UnixEpoch.AddSeconds(9));

        Assert.Equal((0, 2), (metrics.Current.LeaderSince, metrics.Current.Scheduled));
    }
}
