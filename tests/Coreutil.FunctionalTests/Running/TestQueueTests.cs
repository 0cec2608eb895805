namespace Coreutil.FunctionalTests.Running;

/// <summary>The order in which functional tests start (docs/internals/testing.md).</summary>
public sealed class TestQueueTests
{
    private static readonly TestNeeds _usual = new(Pace.Usual);
    private static readonly TestNeeds _long = new(Pace.Long);
    private static readonly TestNeeds _sleeping = new(Pace.Sleeping);
    private readonly TestQueue _queue = new(places: 2);

    [Fact]
    public void One_sleeping_test_runs_beside_the_places()
    {
        var starts = Enter(_usual, _usual, _usual, _sleeping, _sleeping);
        Assert.Equal("++-+-", Show(starts));

        _queue.Leave(_sleeping);
        Assert.Equal("++-++", Show(starts));

        _queue.Leave(_usual);
        Assert.Equal("+++++", Show(starts));
    }

    [Fact]
    public void A_test_that_waits_for_its_turn_leaves_its_place_to_another_one()
    {
        var browser = _usual with { Turn = "browser" };
        var starts = Enter(browser, browser, _usual);

        _queue.Leave(_usual);
        Assert.Equal("+-+", Show(starts));

        _queue.Leave(browser);
        Assert.Equal("+++", Show(starts));
    }

    [Fact]
    public void The_longest_tests_start_first_in_half_of_the_places_and_get_all_when_no_other_test_waits()
    {
        var starts = Enter(_usual, _usual, _usual, _long with { Rank = 1 }, _long);

        _queue.Leave(_usual);
        Assert.Equal("++--+", Show(starts));

        _queue.Leave(_usual);
        Assert.Equal("+++-+", Show(starts));

        _queue.Leave(_usual);
        Assert.Equal("+++++", Show(starts));
    }

    [Fact]
    public void An_idle_processor_starts_a_limited_number_of_further_tests_that_leave_no_place_behind()
    {
        var browser = _long with { Turn = "browser" };
        var starts = Enter(_usual, _usual, _usual, browser, browser, _long, _long, _long);

        _queue.OnIdle();
        _queue.OnIdle();
        Assert.Equal("++-+-+--", Show(starts));

        Array.ForEach(starts, _ => _queue.OnIdle());
        _queue.Leave(browser);
        Assert.Equal("++-+-+++", Show(starts));
    }

    private static string Show(Task[] starts) => string.Concat(starts.Select(start => start.IsCompleted ? '+' : '-'));

    private Task[] Enter(params TestNeeds[] tests) => [.. tests.Select(_queue.EnterAsync)];
}
