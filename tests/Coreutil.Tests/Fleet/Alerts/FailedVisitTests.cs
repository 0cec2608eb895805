using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Proxy.Control;

namespace Coreutil.Tests.Fleet.Alerts;

// docs/reference/alerts.md, "Failed visits": from the counts of an ingress to the messages.
public sealed class FailedVisitTests
{
    private const int Hour = 3600;

    private readonly RouteTraffic _traffic = new();
    private readonly AlertTracker _tracker = new(AlertLedger.Empty);
    private readonly List<bool> _toldEnds = [];
    private int _second;

    private DateTimeOffset Now => DateTimeOffset.UnixEpoch.AddSeconds(_second);

    [Theory]
    [InlineData("one visitor hangs")]
    [InlineData("a third fails")]
    [InlineData("one of ten instances fails")]
    [InlineData("pages fail among many files")]
    [InlineData("pages hang among many files")]
    [InlineData("ten quiet instances fail")]
    public void An_outage_and_its_end_are_each_told_within_two_minutes(string outage)
    {
        Visit(600, "good");
        Visit(120, outage);
        Assert.Equal([false], _toldEnds);

        Visit(Hour, outage);
        Assert.Equal([false], _toldEnds);

        Visit(120, "good");
        Assert.Equal([false, true], _toldEnds);
    }

    [Theory]
    [InlineData("long polls", Hour)]
    [InlineData("a tenth fails", Hour)]
    [InlineData("a third fails", 15)]
    public void A_good_day_raises_nothing(string traffic, int seconds)
    {
        Visit(10, "silence");
        Visit(seconds, traffic);
        Visit(600, "silence");

        Assert.Empty(_toldEnds);
    }

    [Fact]
    public void A_site_with_one_visit_a_minute_keeps_its_alert()
    {
        Visit(Hour, "each minute one fails");

        Assert.Equal([false], _toldEnds);
    }

    [Fact]
    public void Neither_a_route_without_an_instance_nor_a_removed_one_fails()
    {
        Visit(120, "a third fails", hasInstance: false);
        Assert.Empty(_toldEnds);

        Visit(120, "a third fails");
        _traffic.Add(process: 1, [], Now);
        Assert.Empty(_traffic.Failing);
    }

    [Theory]
    [InlineData(17, 22, 1)]
    [InlineData(45, 70, 1)]
    [InlineData(45, 200, 3)]
    [InlineData(5, 22, 0)]
    public void A_flapping_site_is_told_by_its_share_and_not_each_time(int down, int period, int messages)
    {
        for (; _second < Hour; _second += 2)
        {
            Look(AlertKind.RouteDown, _second % period < down);
            Assert.True(_second < 120 || messages == 0 || _toldEnds.Count > 0);
        }

        Assert.Equal(messages, _toldEnds.Count);
    }

    [Fact]
    public void An_outage_that_ends_before_its_message_is_first_told_as_firing()
    {
        for (; _second < 300; _second += 2)
        {
            if (_second == 10)
            {
                _tracker.OnAttempt(Now);
            }

            Look(AlertKind.RouteDown, _second < 40);
        }

        Assert.Equal([false, true], _toldEnds);
    }

    private VisitTotals[] VisitsOf(string traffic) => traffic switch
    {
        "good" => [new("a", ArePages: true, 50, 0, 0)],
        "one visitor hangs" when _second % 15 == 0 => [new("a", ArePages: false, 0, 0, 1)],
        "a third fails" => [new("a", ArePages: false, 4, 2, 0)],
        "a tenth fails" => [new("a", ArePages: false, 90, 10, 0)],
        "one of ten instances fails" => [new("a", ArePages: false, 0, 5, 0), new("others", ArePages: false, 45, 0, 0)],
        "pages fail among many files" => [new("a", ArePages: true, 0, 5, 0), new("a", ArePages: false, 100, 0, 0)],
        "pages hang among many files" => [new("a", ArePages: true, 0, 0, 5), new("a", ArePages: false, 100, 0, 0)],
        "ten quiet instances fail" => [new($"{_second % 50}", ArePages: false, 0, 2, 0)],
        "each minute one fails" when _second % 60 == 0 => [new("a", ArePages: false, 0, 1, 0)],
        "long polls" => [new("a", ArePages: false, _second % 20 == 0 ? 1 : 0, 0, 100)],
        _ => [],
    };

    private void Visit(int seconds, string traffic, bool hasInstance = true)
    {
        for (int end = _second + seconds; _second < end; _second += 5)
        {
            _traffic.Add(process: 1, [new("a.test", 0, 0, 0, hasInstance) { Visits = VisitsOf(traffic), Endpoints = ["a"] }], Now);
            Look(AlertKind.RouteFails, _traffic.Failing.Length > 0);
        }
    }

    private void Look(AlertKind kind, bool isFaulty)
    {
        _tracker.Observe(isFaulty ? [kind.Of("a.test", "", "")] : [], new("pager", default), Now);
        if (_tracker.FindMessage(Now) is [var entry])
        {
            _tracker.OnAttempt(Now);
            _tracker.OnSent([entry], error: null, Now);
            _toldEnds.Add(entry.HasEnded);
        }
    }
}
