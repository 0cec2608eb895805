using Coreutil.Fleet.Agent;
using Coreutil.Units;

namespace Coreutil.Tests.Fleet.Agent;

// docs/reference/operations.md, "Killed units".
public sealed class ForcedStopsTests
{
    [Theory]
    [InlineData("", 137, true, "TimeoutStopSec= in [Service]")]
    [InlineData("", 143, true, "TimeoutStopSec= in [Service]")]
    [InlineData("/bin/control stop", 137, false, null)]
    [InlineData("docker stop web", 137, false, "the time of its container's stop in ExecStop=")]
    [InlineData("docker stop web", 143, false, null)]
    [InlineData("docker kill web", 137, false, null)]
    public void A_kill_is_a_timeout_or_the_exit_code_137_of_a_stopped_container(string stop, int code, bool hasTimedOut, string? setting)
    {
        var unit = new LocalUnit("hash", IsLaunched: true)
        {
            Text = $"[Service]\nExecStop={stop}\n",
            IsInContainer = stop.StartsWith("docker", StringComparison.Ordinal),
        };

        Assert.Equal(setting, ForcedStops.FindSetting(unit, new LastRun(Began: null, code) { HasTimedOut = hasTimedOut }));
    }
}
