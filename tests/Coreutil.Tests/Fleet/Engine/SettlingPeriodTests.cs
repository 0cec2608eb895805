using Coreutil.Fleet.Engine;

namespace Coreutil.Tests.Fleet.Engine;

public sealed class SettlingPeriodTests
{
    [Theory]
    [InlineData(1, false)]
    [InlineData(2, true)]
    public async Task The_period_begins_anew_after_an_outage(int laterTerm, bool isStillSettling)
    {
        var fleet = new SketchedCluster();
        var period = new SettlingPeriod(fleet.Writer, TimeSpan.FromSeconds(30), fleet.Time);
        await period.FollowAsync(new() { IsSettling = true }, late: [], term: 1, TestContext.Current.CancellationToken);

        fleet.Time.Advance(TimeSpan.FromSeconds(30));
        await period.FollowAsync(fleet.Written, late: [], laterTerm, TestContext.Current.CancellationToken);

        Assert.Equal(isStillSettling, fleet.Store[fleet.Paths.Unsettled] is not null);
    }
}
