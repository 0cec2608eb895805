using Coreutil.Supervisor.Guard;
using Coreutil.Supervisor.Machine;

namespace Coreutil.Tests.Supervisor.Guard;

/// <summary>Determines whether the guard starts another unitd after one has ended.</summary>
public sealed class GuardEndingTests
{
    [Theory]
    [InlineData(ProcessExitKind.Exited, 0, true, false, 0)] // a client requested the end
    [InlineData(ProcessExitKind.Exited, 1, false, false, 1)] // a wrong option, or another unitd on the same directory
    [InlineData(ProcessExitKind.Exited, 1, true, false, null)] // the disk is full, but the units are still running
    [InlineData(ProcessExitKind.Killed, 9, true, false, null)]
    [InlineData(ProcessExitKind.Killed, 9, false, false, null)]
    [InlineData(ProcessExitKind.Killed, 15, false, true, 143)] // no unit was started yet
    [InlineData(ProcessExitKind.Killed, 9, true, true, null)] // the units still have to be stopped
    public void Another_unitd_is_started_if_units_may_still_run(ProcessExitKind kind, int status, bool hasBeenUp, bool isAsked, int? code) =>
        Assert.Equal(code, new GuardEnding().CodeAfter(new(kind, status), hasBeenUp, isAsked));

    [Fact]
    public void The_guard_gives_up_after_repeated_failures_during_the_stop()
    {
        var ending = new GuardEnding();
        var killed = new ProcessExit(ProcessExitKind.Killed, 9);

        Assert.Equal([null, null, null, 137], new[] { false, true, true, true }.Select(isAsked => ending.CodeAfter(killed, hasBeenUp: true, isAsked)));
    }
}
