using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Alerts;

// What several machines and members mean together.
public sealed partial class AlertRulesTests
{
    [Theory]
    [InlineData(true, 1, "")]
    [InlineData(false, 1, "BackupIsOld")]
    [InlineData(true, 50, "BackupIsOld")]
    public void The_newest_backup_of_any_member_counts(bool isMember, int hours, string expected)
    {
        Put(_machine with { Vitals = MachineVitals.None with { LastBackup = _now.AddDays(-9) } });
        Put(_machine with { Id = "m2", IsMember = isMember, Vitals = MachineVitals.None with { LastBackup = _now.AddHours(-hours) } });

        Assert.Equal(expected, Find());
    }

    [Fact]
    public void A_new_member_does_not_put_off_the_first_backup()
    {
        Put(_machine with { Vitals = MachineVitals.None with { FirstStart = _now.AddDays(-9) } });
        Put(_machine with { Id = "m2", Vitals = MachineVitals.None with { FirstStart = _now } });

        Assert.Equal("BackupIsOld", Find());
    }

    [Fact]
    public void A_machine_that_has_left_in_order_is_missing_while_it_has_a_member()
    {
        Assert.Equal("FleetMachineLost m2", Find(EtcdHealth.Of([Member("2") with { Machine = "m2" }])));

        _snapshot = _snapshot with { MemberMachines = _snapshot.MemberMachines.Add("2", "m2") };
        Assert.Equal("EtcdMembersUnknown, FleetMachineLost m2", Find(EtcdHealth.Unknown("refused")));
        Assert.Equal("EtcdMembersUnknown, FleetMachineLost m2", Find());
        Assert.Equal("", Find(EtcdHealth.Of([Member("1")])));
    }

    [Fact]
    public void A_fault_that_cannot_be_seen_keeps_its_delay()
    {
        Find(EtcdHealth.Of([Member("1"), Member("2") with { State = MemberRow.Unhealthy }]));

        Find();

        Assert.Equal(TimeSpan.FromMinutes(3), Assert.Single(_faults).Delay);
    }

    [Fact]
    public void The_current_alerts_begin_with_the_routes_and_have_an_unrecorded_alarm_once()
    {
        var (failed, down) = (AlertKind.UnitFailed.Of("a", "", "").Alert, AlertKind.RouteDown.Of("a.test", "", "").Alert);
        var ledger = new AlertLedger([new(failed), new(down), new(down with { Subject = "b.test" }, HasEnded: true)], []);
        var etcd = EtcdHealth.Of([Member("1") with { Detail = "NOSPACE" }, Member("2") with { Detail = "NOSPACE" }]);

        var overview = AlertRules.OverviewOf(_snapshot with { Alerts = ledger, AlertSetting = new("pager", _now) }, etcd);

        Assert.Equal(["RouteIsDown", "FleetUnitFailed", "EtcdHasAlarm"], overview.Alerts!.Select(alert => alert.Name));
        Assert.Equal("pager", overview.AlertSecret);
    }

    [Fact]
    public void One_sender_is_enough_and_none_is_needed_without_a_receiver()
    {
        Put(_machine with { IsEngineDisabled = true });
        Assert.Empty(AlertRules.Current(_snapshot, etcd: null));

        Put(Fleets.Machine("m2") with { IsNative = true });
        Assert.Empty(AlertRules.Current(_snapshot with { AlertSetting = new("pager", _now) }, etcd: null));
    }

    private static MemberRow Member(string id) => new(id, "", $"h{id}", "", MemberRow.Healthy, "");
}
