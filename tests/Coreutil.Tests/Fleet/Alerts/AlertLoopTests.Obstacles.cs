using System.Net;
using Coreutil.Etcd.Client;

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

        _alarm = "the store is full";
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
}
