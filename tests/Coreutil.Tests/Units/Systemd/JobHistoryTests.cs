using System.Globalization;
using Coreutil.Units;
using Coreutil.Units.Systemd;

namespace Coreutil.Tests.Units.Systemd;

// The events have the order of systemd 252 and 257. "a" requires "d", and is bound to "b". The journal has no "Queued".
public sealed class JobHistoryTests
{
    [Theory]
    [InlineData("a WentDown 0", EndCause.Other)]
    [InlineData("a StartFailed 2", EndCause.StartFailed)]
    [InlineData("a StartFailed 2, a Queued 3, a Stopped 3", EndCause.Stopped)]
    [InlineData("d StartFailed 3, a DependencyFailed 2", EndCause.Dependency)]
    [InlineData("d Queued 2, a Queued 3, a WentDown 0, a Stopped 3, d Stopped 2, d Started 4", EndCause.Dependency)]
    [InlineData("a Queued 2, a WentDown 0, d Queued 3, a Stopped 2, d Stopped 3", EndCause.Stopped)]
    [InlineData("a Stopped 3, a Queued 4, a Stopped 4, d Stopped 2", EndCause.Stopped)]
    [InlineData("a StartFailed 2, d Stopped 3, a Queued 4, a Stopped 4", EndCause.Stopped)]
    [InlineData("d Stopped 2, a Stopped 3", EndCause.Dependency)]
    [InlineData("d Stopped 2, a Stopped 3, a Started 4, a Stopped 6", EndCause.Stopped)]
    [InlineData("b WentDown 0, a Queued 2, a WentDown 0, a Stopped 2", EndCause.Dependency)]
    [InlineData("d WentDown 0, a Queued 2, a WentDown 0, a Stopped 2", EndCause.Stopped)]
    [InlineData("b WentDown 0, b Started 2, a Stopped 3", EndCause.Stopped)]
    [InlineData("a Stopped 3, b WentDown 0, b Stopped 2, a Queued 4, a Stopped 4", EndCause.Stopped)]
    public void The_numbers_of_jobs_tell_a_requested_stop_from_one_that_was_passed_on(string history, EndCause cause)
    {
        var events = $"a Started 1, {history}".Split(", ").Select(one => one.Split(' ')).Select(words =>
            new UnitEvent(words[0], Enum.Parse<UnitEventKind>(words[1]), uint.Parse(words[2], CultureInfo.InvariantCulture)));

        Assert.Equal(cause, new JobHistory("a", ["b", "d"], ["b"]).Judge([.. events]).Cause);
    }
}
