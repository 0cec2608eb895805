using Coreutil.Core.Tasks;

namespace Coreutil.Tests.Core.Tasks;

public sealed class DeadlineTests
{
    private static readonly TimeSpan _limit = TimeSpan.FromSeconds(10);

    private readonly SteppedTime _time = new();

    [Fact]
    public void The_work_is_cancelled_when_the_time_since_the_last_restart_is_up()
    {
        using var deadline = new Deadline(_limit, _time, CancellationToken.None);

        _time.Advance(_limit * 0.9);
        deadline.Restart();
        _time.Advance(_limit * 0.9);
        Assert.Equal((false, false), (deadline.Token.IsCancellationRequested, deadline.HasPassed));

        _time.Advance(_limit * 0.1);
        Assert.Equal((true, true), (deadline.Token.IsCancellationRequested, deadline.HasPassed));
    }

    [Fact]
    public void The_caller_cancels_the_work_without_a_timeout()
    {
        using var caller = new CancellationTokenSource();
        using var deadline = new Deadline(_limit, _time, caller.Token);

        caller.Cancel();

        Assert.Equal((true, false), (deadline.Token.IsCancellationRequested, deadline.HasPassed));
    }

    [Fact]
    public void No_timer_is_left_behind()
    {
        using (new Deadline(_limit, _time, CancellationToken.None))
        {
            Assert.Equal([_limit], _time.Awaited);
        }

        Assert.Empty(_time.Awaited);
    }
}
