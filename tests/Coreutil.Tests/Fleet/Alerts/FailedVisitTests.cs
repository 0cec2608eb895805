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

    [Theory]
    [InlineData(12, 22, 120)]
    [InlineData(2, 22, 120)]
    [InlineData(10, 20, 120)]
    [InlineData(25, 35, 120)]
    [InlineData(1000, 60, 180)]
    [InlineData(50, 280, 600)]
    public void Clients_that_retry_together_raise_one_alert(int clients, int period, int longestDelay)
    {
        Assert.All([new("a", false, 0, 0, clients), new VisitTotals("a", false, 0, clients, 0)], burst =>
        {
            var site = new FailedVisitTests();
            site.Visit(600, "good");
            var bursts = site.Every(period, burst);

            site.Visit(longestDelay, bursts);
            Assert.Equal([false], site._toldEnds);

            site.Visit(Hour, bursts);
            Assert.Equal([false], site._toldEnds);

            site.Visit(120, "good");
            Assert.Equal([false, true], site._toldEnds);
        });
    }

    [Theory]
    [InlineData(12, 0, 1, true)]
    [InlineData(12, 0, 20, false)]
    [InlineData(0, 12, 1, false)]
    public void Bursts_beside_working_requests_count_by_their_share_unless_they_may_be_long_polls(
        int failed, int unanswered, int succeeded, bool isTold)
    {
        var bursts = Every(22, new("a", ArePages: false, 0, failed, unanswered));

        Visit(Hour, () => [.. bursts(), new("a", ArePages: false, succeeded, 0, 0)]);

        Assert.Equal(isTold ? [false] : [], _toldEnds);
    }

    [Theory]
    [InlineData(40, 2)]
    [InlineData(1, 4)]
    public void One_visitor_who_reloads_a_broken_page_raises_nothing(int requests, int loads)
    {
        Visit(600, "good");
        Visit(loads * 20, Every(20, new("a", ArePages: false, 0, requests, requests)));
        Visit(600, "silence");

        Assert.Empty(_toldEnds);
    }

    [Fact]
    public void A_stray_failure_does_not_bring_back_a_flood_that_has_ended()
    {
        Visit(10, "silence");
        Visit(10, () => [new("a", ArePages: false, 0, 5000, 0)]);
        Visit(60, "good");

        Visit(5, () => [new("a", ArePages: true, 50, 1, 0)]);

        Assert.Empty(_traffic.Failing);
    }

    [Fact]
    public void Stray_failures_do_not_turn_a_single_burst_into_a_series()
    {
        Visit(10, "silence");
        Visit(10, () => [new("a", ArePages: true, 50, 1, 0)]);
        Visit(120, "good");

        Visit(5, () => [new("a", ArePages: true, 0, 200, 0)]);

        Assert.Empty(_traffic.Failing);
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

    /// <summary>The first burst comes at once.</summary>
    private Func<VisitTotals[]> Every(int period, VisitTotals burst)
    {
        int first = _second;
        return () => (_second - first) % period < 5 ? [burst] : [];
    }

    private void Visit(int seconds, string traffic, bool hasInstance = true) => Visit(seconds, () => VisitsOf(traffic), hasInstance);

    private void Visit(int seconds, Func<VisitTotals[]> visits, bool hasInstance = true)
    {
        for (int end = _second + seconds; _second < end; _second += 5)
        {
            _traffic.Add(process: 1, [new("a.test", 0, 0, 0, hasInstance) { Visits = visits(), Endpoints = ["a"] }], Now);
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
