using Coreutil.Fleet.Agent;

namespace Coreutil.Tests.Fleet.Agent;

// The state "restarting" of docs/reference/states.md.
public sealed class CrashLoopsTests
{
    [Theory]
    [InlineData(new[] { 0, 1, 2, 2, 2, 3, 4 }, "--LL--L")]
    [InlineData(new[] { 0, 1, 1, 2, 2, 3 }, "------")]
    [InlineData(new[] { 40, 40, 45, 0 }, "--L-")]
    public void A_loop_lasts_from_the_second_quick_restart_until_a_calm_minute(int[] restartsEachHalfMinute, string expected)
    {
        var time = new SteppedTime();
        var loops = new CrashLoops(time);
        string seen = "";

        foreach (int restarts in restartsEachHalfMinute)
        {
            seen += loops.Observe("a.service", restarts) ? 'L' : '-';
            time.Advance(CrashLoops.Calm / 2);
        }

        Assert.Equal(expected, seen);
    }
}
