using Coreutil.Fleetctl.Following;

namespace Coreutil.Tests.Applets.Fleetctl;

public sealed class PollPauseTests
{
    // Most waits take a few milliseconds. For longer waits fleetctl polls as often as upstream fleetctl.
    [Fact]
    public async Task Pauses_grow_from_a_moment_to_a_quarter_of_a_second()
    {
        var time = new EagerTime();
        var pause = new PollPause(time);
        var pauses = new List<TimeSpan>();
        for (var before = pause.Waited; pauses.Count < 40; before = pause.Waited)
        {
            await pause.TakeAsync(TestContext.Current.CancellationToken);
            pauses.Add(pause.Waited - before);
        }

        Assert.Equal(pauses.Order(), pauses);
        Assert.Equal((TimeSpan.FromMilliseconds(10), TimeSpan.FromMilliseconds(250)), (pauses[0], pauses[^1]));
        Assert.InRange(pauses.Where(wait => wait < pauses[^1]).Sum(wait => wait.TotalSeconds), 2, 2.25);
    }
}
