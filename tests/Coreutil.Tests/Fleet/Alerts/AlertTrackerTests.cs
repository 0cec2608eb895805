using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Alerts;

// docs/reference/alerts.md, "Messages".
public sealed class AlertTrackerTests
{
    private readonly AlertTracker _tracker = new(AlertLedger.Empty);
    private DateTimeOffset _now = DateTimeOffset.UnixEpoch;

    [Fact]
    public void Alerts_of_one_day_share_one_reminder()
    {
        Assert.Single(Deliver(Look(0, "a")));
        Assert.Single(Deliver(Look(3600, "a", "b")));
        Assert.Empty(Look(22 * 3600, "a", "b"));
        Assert.Equal(2, Deliver(Look(3600, "a", "b")).Length);
        Assert.Empty(Look(23 * 3600, "a", "b"));
    }

    [Fact]
    public void A_fault_that_pauses_for_seconds_stays_one_alert()
    {
        Deliver(Look(0, "a"));

        Assert.Empty((FiredAlert[])[.. Look(100), .. Look(10), .. Look(1, "a"), .. Look(10)]);
        Assert.True(Assert.Single(Look(15)).HasEnded);
    }

    [Fact]
    public void An_alert_that_returns_while_its_end_is_under_way_begins_again()
    {
        Deliver(Look(0, "a"));
        Look(100);
        var end = Look(15);
        Look(2, "a");
        Deliver(end);

        Assert.True(Look(60, "a") is [{ Told: null, HasEnded: false }]);
    }

    [Fact]
    public void An_absent_receiver_does_not_let_the_ledger_grow()
    {
        for (int run = 0; run < 100; run++)
        {
            Look(20, $"run{run}");
        }

        Look(20);

        Assert.Contains(Look(20), fired => fired.Alert.Subject == AlertRules.Others);
        Assert.Equal(AlertRules.MostSubjects + 1, _tracker.ToLedger(_now).Fired.Length);
    }

    [Fact]
    public async Task A_former_leader_cannot_overwrite_the_ledger()
    {
        var cancel = TestContext.Current.CancellationToken;
        await using var machine = new FakeMachine();
        var (former, next) = (NewStore(), NewStore());
        Assert.True(await former.WriteAsync(AlertLedger.Empty with { DeliveryError = "one" }, cancel));

        Assert.True(await next.WriteAsync(await next.ReadAsync(cancel) with { DeliveryError = "two" }, cancel));

        Assert.False(await former.WriteAsync(AlertLedger.Empty, cancel));

        LedgerStore NewStore() => new(machine.Keys, machine.Layout, machine.Time);
    }

    [Fact]
    public void A_short_return_during_the_message_of_the_end_is_reported_too()
    {
        Deliver(Look(0, "a"));
        Look(100);
        var end = Look(15);
        Look(2, "a");
        var returned = _now;

        Deliver(end);
        Look(2);

        Assert.Equal(returned, Assert.Single(Look(60)).Alert.Since);
    }

    [Fact]
    public void A_new_alert_follows_after_ten_seconds_and_an_end_after_a_minute()
    {
        Deliver(Look(0, "a"));

        Assert.Empty(Look(9, "a", "b"));
        Assert.Equal("b", Assert.Single(Deliver(Look(1, "a", "b"))).Alert.Subject);
        Assert.Empty((FiredAlert[])[.. Look(1, "b"), .. Look(58, "b")]);
        Assert.True(Assert.Single(Look(1, "b")).HasEnded);
    }

    [Fact]
    public void A_storm_of_new_alerts_gets_five_early_messages_in_ten_minutes()
    {
        List<DateTimeOffset> sent = [];
        for (int pass = 0; pass < 600; pass++)
        {
            if (Look(2, $"run{pass}") is [_, ..] message)
            {
                Deliver(message);
                sent.Add(_now);
            }
        }

        var pauses = sent.Zip(sent.Skip(1), (one, next) => (next - one).TotalSeconds).ToArray();
        Assert.Equal([10, 10, 10, 10, 10, 60], pauses[..6]);
        Assert.Equal(10, pauses.Count(pause => pause < 60));
    }

    [Fact]
    public void A_receiver_that_fails_gets_no_early_message()
    {
        _tracker.OnSent(Look(0, "a"), "refused", _now);
        _tracker.OnAttempt(_now);

        Assert.Empty(Look(59, "a", "b"));
    }

    [Theory]
    [InlineData(3, 10, 1)]
    [InlineData(4, 10, 0)]
    [InlineData(4, 60, 1)]
    public void A_message_is_held_back_only_if_no_early_one_could_follow(int spent, int seconds, int entries)
    {
        SpendEarlyMessages(spent);
        Look(seconds, "a");

        Assert.Equal(entries, _tracker.FindMessage(_now, isMachineSilent: true).Length);
    }

    [Fact]
    public void A_silent_machine_holds_a_message_back_for_at_most_90_seconds()
    {
        SpendEarlyMessages(5);
        Look(60, "a");

        Assert.Empty(_tracker.FindMessage(_now.AddSeconds(90), isMachineSilent: true));
        Assert.Single(_tracker.FindMessage(_now.AddSeconds(91), isMachineSilent: true));
    }

    [Fact]
    public void A_failing_route_comes_first_and_waits_for_nothing()
    {
        SpendEarlyMessages(5);
        _now = _now.AddMinutes(1);
        Fault[] faults = [AlertKind.UnitRestartsOften.Of("a", "", ""), AlertKind.RouteFails.Of("a.test", "", "") with { Delay = default }];
        _tracker.Observe(faults, new("pager", default), _now);

        Assert.Equal(["a.test", "a"], _tracker.FindMessage(_now, isMachineSilent: true).Select(fired => fired.Alert.Subject));
    }

    [Fact]
    public void A_new_receiver_hears_what_the_last_one_knew()
    {
        Deliver(Look(0, "a"));

        _tracker.Observe([AlertKind.UnitRestartsOften.Of("a", "", "")], new("other", default), _now);

        Assert.Single(_tracker.FindMessage(_now.AddMinutes(1)));
    }

    [Fact]
    public void A_leader_whose_clock_was_ahead_does_not_silence_the_next_one()
    {
        _tracker.OnAttempt(_now.AddDays(1));

        Assert.Single(Look(0, "a"));
    }

    [Fact]
    public void An_alert_that_ends_during_its_first_message_still_gets_its_end()
    {
        var first = Look(0, "a");
        Look(1);
        Look(15);

        Deliver(first);

        Assert.True(Assert.Single(Deliver(Look(60))).HasEnded);
        Assert.Empty(Look(60));
    }

    [Fact]
    public void A_firing_alert_gets_the_latest_cause_and_keeps_its_beginning()
    {
        Look(0, "a");

        _tracker.Observe([AlertKind.UnitRestartsOften.Of("a", "latest", "")], _tracker.Setting, _now.AddHours(1));

        Assert.Equal(("latest", _now), (_tracker.Known[0].Cause, _tracker.Known[0].Since));
    }

    [Fact]
    public void Two_short_faults_do_not_add_up()
    {
        var fault = AlertKind.UnitFailed.Of("a", "", "");
        _tracker.Observe([fault], setting: null, _now);
        _tracker.Observe([], setting: null, _now.AddSeconds(30));

        _tracker.Observe([fault], setting: null, _now.AddSeconds(60));

        Assert.Empty(_tracker.ToLedger(_now).Fired);
    }

    [Fact]
    public void Without_a_receiver_nothing_is_due_and_no_ended_alert_is_kept()
    {
        _tracker.Observe([AlertKind.UnitRestartsOften.Of("a", "", "")], setting: null, _now);
        Assert.Empty(_tracker.FindMessage(_now));

        _tracker.Observe([], setting: null, _now);
        _tracker.Observe([], setting: null, _now.AddSeconds(15));

        Assert.Empty(_tracker.ToLedger(_now).Fired);
    }

    [Fact]
    public void A_new_receiver_inherits_the_interval_and_no_error()
    {
        _tracker.OnSent(Look(0, "a"), "refused", _now);
        _tracker.OnAttempt(_now);
        _tracker.OnHeartbeat("refused");

        _tracker.Observe([], new("other", default), _now);

        Assert.True(_tracker.ToLedger(_now) is { DeliveryError: null, HeartbeatError: null });
        Assert.Empty(_tracker.FindMessage(_now.AddSeconds(9)));
    }

    [Fact]
    public void An_accepted_heartbeat_ends_its_error()
    {
        _tracker.OnHeartbeat("refused");

        _tracker.OnHeartbeat(error: null);

        Assert.Null(_tracker.ToLedger(_now).HeartbeatError);
    }

    [Fact]
    public void News_go_before_reminders()
    {
        Deliver(Look(0, "old"));

        Assert.Equal(["new", "old"], Look(24 * 3600, "old", "new").Select(fired => fired.Alert.Subject));
    }

    [Theory]
    [InlineData(true, 0)]
    [InlineData(false, 1)]
    public void A_later_message_also_waits_for_a_pending_route_and_for_nothing_else(bool isRoute, int entries)
    {
        Deliver(Look(0, "a"));
        Look(3600, "a");
        SpendEarlyMessages(5);
        Look(60, "a");
        AlertKind[] kinds = [AlertKind.DeploymentHalted, AlertKind.UnitFailed, isRoute ? AlertKind.RouteDown : AlertKind.MachineLost];

        _tracker.Observe([.. kinds.Select(kind => kind.Of("b", "", ""))], _tracker.Setting, _now);

        Assert.Equal(entries, _tracker.FindMessage(_now).Length);
    }

    private void SpendEarlyMessages(int count)
    {
        for (int message = 0; message <= count; message++)
        {
            _tracker.OnAttempt(_now);
        }
    }

    private FiredAlert[] Look(int seconds, params string[] subjects)
    {
        _now = _now.AddSeconds(seconds);
        _tracker.Observe([.. subjects.Select(subject => AlertKind.UnitRestartsOften.Of(subject, "", ""))], new("pager", default), _now);
        return _tracker.FindMessage(_now);
    }

    private FiredAlert[] Deliver(FiredAlert[] message)
    {
        _tracker.OnAttempt(_now);
        _tracker.OnSent(message, error: null, _now);
        return message;
    }
}
