namespace Coreutil.FunctionalTests.Running;

internal enum Pace
{
    Usual,

    /// <summary>The test should start early, because the run would otherwise end with it alone.</summary>
    Long,

    /// <summary>The test mostly waits for timeouts, and leaves the processor to others.</summary>
    Sleeping,
}

/// <param name="Rank">Among the tests of one pace, lower ranks start first.</param>
/// <param name="Turn">Tests with the same turn run one after the other.</param>
internal sealed record TestNeeds(Pace Pace, int Rank = 0, string? Turn = null);

/// <summary>
/// Decides when each test starts. Only a few may run at once, because programs miss their time limits on a crowded machine. One sleeping
/// test runs beside them, and a test that waits for its turn takes no place. While the processor is idle, more tests start.
/// </summary>
internal sealed class TestQueue(int places)
{
    private readonly Lock _lock = new();
    private readonly List<Ticket> _waiting = [];
    private readonly List<TestNeeds> _running = [];

    // The running tests that take no place, because the processor was idle at their start.
    private readonly List<TestNeeds> _extra = [];

    /// <summary>Completes when the test may start. The caller then owes a <see cref="Leave"/>.</summary>
    public Task EnterAsync(TestNeeds test)
    {
        var ticket = new Ticket(test, new(TaskCreationOptions.RunContinuationsAsynchronously));
        lock (_lock)
        {
            _waiting.Add(ticket);
            StartPossible();
        }

        return ticket.Start.Task;
    }

    public void Leave(TestNeeds test)
    {
        lock (_lock)
        {
            if (!_extra.Remove(test))
            {
                _running.Remove(test);
            }

            StartPossible();
        }
    }

    /// <summary>Starts one more test, the longest first. Their number is limited, because waiting tests may all wake up together.</summary>
    public void OnIdle()
    {
        Pace[] order = [Pace.Sleeping, Pace.Long, Pace.Usual];
        lock (_lock)
        {
            if (_extra.Count < 2 * places && ChooseFirst(order, HasTurn) is { } next)
            {
                Start(next, _extra);
            }
        }
    }

    private void StartPossible()
    {
        while (ChooseNext() is { } next)
        {
            Start(next, _running);
        }
    }

    private void Start(Ticket ticket, List<TestNeeds> group)
    {
        _waiting.Remove(ticket);
        group.Add(ticket.Test);
        ticket.Start.SetResult();
    }

    /// <summary>Long tests boot several hosts each, so they get only half of the places while usual tests wait.</summary>
    private Ticket? ChooseNext()
    {
        bool hasRoomForLong = 2 * _running.Count(test => test.Pace == Pace.Long) < places;
        Pace[] order = hasRoomForLong ? [Pace.Long, Pace.Usual, Pace.Sleeping] : [Pace.Usual, Pace.Long, Pace.Sleeping];
        return ChooseFirst(order, Fits);
    }

    private Ticket? ChooseFirst(Pace[] order, Func<TestNeeds, bool> mayStart) =>
        _waiting.Where(ticket => mayStart(ticket.Test)).MinBy(ticket => (Array.IndexOf(order, ticket.Test.Pace), ticket.Test.Rank));

    private bool HasTurn(TestNeeds test) => test.Turn is null || !_running.Concat(_extra).Any(other => other.Turn == test.Turn);

    private bool Fits(TestNeeds test)
    {
        if (!HasTurn(test))
        {
            return false;
        }

        bool hasSleeper = test.Pace == Pace.Sleeping || _running.Exists(other => other.Pace == Pace.Sleeping);
        return _running.Count < (hasSleeper ? places + 1 : places);
    }

    private sealed record Ticket(TestNeeds Test, TaskCompletionSource Start);
}
