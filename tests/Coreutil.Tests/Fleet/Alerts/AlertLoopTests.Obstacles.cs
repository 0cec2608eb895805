using System.Net;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Alerts;

// What can stand between an alert and its receiver.
public sealed partial class AlertLoopTests
{
    [Fact]
    public void Nothing_is_sent_until_the_store_takes_the_ledger_again()
    {
        _fleet.Store.FailingKey = (_fleet.Paths.AlertLedger, new EtcdUnavailableException(["no quorum"]));
        StartBadUnit();
        _fleet.Pass(60);
        Assert.Empty(_receiver.Attempts);

        _fleet.Store.FailingKey = null;
        _fleet.Pass(4);

        Assert.Equal([$"firing {Failed}"], _receiver.Entries);
    }

    [Fact]
    public void A_leader_continues_from_a_ledger_that_another_one_has_written()
    {
        _fleet.Do(cancel => _fleet.Store.SetAsync(_fleet.Paths.AlertLedger, """{"fired":[],"pending":[]}""", new(), cancel));

        _alarm = "NOSPACE";
        _fleet.Until(() => _receiver.Entries.Count > 0, step: 2);

        Assert.Equal("EtcdHasAlarm", Assert.Single(_fleet.Registry.Alerts.Firing).Name);
    }

    [Fact]
    public void A_message_waits_while_its_secret_is_missing()
    {
        _fleet.Do(cancel => _fleet.User.RemoveSecretAsync("pager", cancel));
        StartBadUnit();
        _fleet.Pass(60);
        Assert.Matches("messages wait, because the secret pager is not set", _fleet.Fleetctl("alerts").Text);

        Run($"secret set pager {_fleet.Write("pager", FakeReceiver.Secret)}");
        _fleet.Pass(60);

        Assert.Equal([$"firing {Failed}"], _receiver.Entries);
    }

    [Fact]
    public void A_refused_heartbeat_is_an_alert_and_fails_the_test_of_the_receiver()
    {
        _receiver.HeartbeatStatus = HttpStatusCode.NotFound;

        _fleet.Pass(64);

        Assert.Matches("the heartbeat fails, because HEARTBEAT_URL .* 404", _fleet.Fleetctl("alerts").Text);
        Assert.Matches("HEARTBEAT_URL .* 404", Assert.Throws<InvalidDataException>(Enable).Message);
    }

    [Theory]
    [InlineData(true, "no key for secrets")]
    [InlineData(false, "^$")]
    public void Only_a_machine_that_may_lead_needs_the_key_for_secrets(bool mayLead, string refusal)
    {
        var keyless = Fleets.Machine("keyless") with { IsNative = true, IsEngineDisabled = !mayLead };
        _fleet.Do(cancel => _fleet.User.RegisterMachineAsync(keyless, TimeSpan.FromDays(1), cancel));
        _fleet.Pass(2);

        Assert.Matches(refusal, Record.Exception(Enable)?.Message ?? "");
    }

    [Fact]
    public void Alerts_that_do_not_fit_into_one_message_follow_in_the_next()
    {
        var disks = Enumerable.Range(0, 6).Select(number => new DiskUse($"/{number}{new string('a', 190)}", 1, 95, 0));
        var machine = Fleets.Machine("full") with { IsNative = true, Vitals = new([.. disks], [], []) };

        _fleet.Do(cancel => _fleet.User.RegisterMachineAsync(machine, TimeSpan.FromDays(1), cancel));
        _fleet.Pass(90);

        Assert.Equal((2, 6), (_receiver.Attempts.Count, _receiver.Entries.Count));
    }

    [Fact]
    public void The_late_failure_of_a_replaced_receiver_is_not_blamed_on_the_new_one()
    {
        (_receiver.Status, _alarm) = (null, "NOSPACE");
        _fleet.Until(() => _receiver.Attempts.Count > 0, step: 2);

        _receiver.Status = HttpStatusCode.NoContent;
        Enable();
        _fleet.Pass(10);

        Assert.Null(_fleet.Registry.Alerts.DeliveryError);
    }

    [Fact]
    public void An_error_of_etcd_does_not_bring_its_password_into_the_alerts()
    {
        _fleet.Store.Read = key =>
        {
            if (key.Contains("pager", StringComparison.Ordinal))
            {
                throw new EtcdUnavailableException(["https://root:hush@etcd.invalid"]);
            }
        };

        _fleet.Pass(64);

        Assert.Equal("etcd does not return the secret pager", _fleet.Registry.Alerts.HeartbeatError);
    }
}
