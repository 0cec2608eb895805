using System.Text.RegularExpressions;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units;

namespace Coreutil.Tests.Fleet.Alerts;

// The table in docs/reference/metrics.md, "Alerts". AlertLoopTests has the rules that need an engine.
public sealed partial class AlertRulesTests
{
    private static readonly UnitState _running = new("loaded", "active", "running");
    private readonly MachineState _machine =
        Fleets.Machine("m1") with { IsNative = true, IsMember = true, Ingress = new(80, 443, HasAcme: true) };
    private RestartHistory _restarts = new();
    private RegistrySnapshot _snapshot = RegistrySnapshot.Empty;
    private DateTimeOffset _now = DateTimeOffset.UnixEpoch;
    private Fault[] _faults = [];
    private Alert[] _known = [];

    public AlertRulesTests() => Put(_machine);

    [Fact]
    public void The_packaged_rules_have_the_same_names()
    {
        string rules = File.ReadAllText(Path.Combine(Repository.Root, "packaging", "prometheus", "alerts.yml"));
        string[] seenOnlyFromOutside = ["FleetdDown", "FleetRegistryUnreachable"];
        var own = typeof(AlertKind).GetFields().Select(field => ((AlertKind)field.GetValue(null)!).Name);

        Assert.Equal(own.Concat(seenOnlyFromOutside).Order(), RuleName().Matches(rules).Select(rule => rule.Groups[1].Value).Order());
    }

    [Fact]
    public void A_route_needs_an_instance_an_ingress_and_mostly_good_responses_unless_it_is_stopped()
    {
        var web = Fleets.Job("web.service", "m1", demands: ["Port=80", "Route=http://a.test"]);
        Put(web, _running, "10.0.0.1:80");
        Assert.Equal("", Find());

        Put(_machine with { Vitals = new([], ["a.test"], []) });
        Assert.Equal("RouteFails a.test", Find());

        Put(_machine with { Ingress = _machine.Ingress! with { Report = new([], [], ["10.0.0.1:80"], []) } });
        Assert.Equal("InstanceUnreachable web.service, RouteIsDown a.test", Find());

        Put(_machine);
        Put(web, _running);
        Assert.Equal("RouteIsDown a.test", Find());

        Put(web with { TargetState = TargetState.Loaded }, new("loaded", "failed", "failed"));
        Assert.Equal("", Find());
    }

    [Fact]
    public void A_route_in_maintenance_has_no_visitors_to_fail()
    {
        Put(Fleets.Job("web.service", "m1", demands: ["Port=80", "Route=http://a.test"]) with { App = "shop" }, _running);
        Assert.Equal("RouteIsDown a.test", Find());

        _snapshot = _snapshot with { Apps = _snapshot.Apps.Add("shop", new("shop", "1") { ClosedSince = _now }) };

        Assert.Equal("", Find());
    }

    [Fact]
    public void A_route_is_down_if_it_is_closed()
    {
        Put(Fleets.Job("web.service", "m1", demands: ["Port=80", "Route=http://a.test", "RoutePassword=team"]), _running, "10.0.0.1:80");
        Assert.Equal("FleetUnitHasWarning web.service", Find());

        var secret = new StoredSecret(new("team", "1"), new Dictionary<string, DateTimeOffset>());
        _snapshot = _snapshot with { Secrets = _snapshot.Secrets.Add("team", secret) };
        Assert.Equal("", Find());

        var report = IngressReport.Empty with { Closed = [new("a.test", "no users")] };
        Put(_machine with { Ingress = _machine.Ingress! with { Report = report } });
        Assert.Equal("RouteIsDown a.test", Find());
        Assert.EndsWith("no users", _known[0].Cause, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(8, null, "")]
    [InlineData(6, null, "CertificateExpires a.test")]
    [InlineData(8, "refused", "CertificateFails a.test")]
    [InlineData(-1, "refused", "CertificateExpires a.test, CertificateFails a.test")]
    public void A_certificate_must_be_renewed_in_time(int days, string? error, string expected)
    {
        Put(Fleets.Job("web.service", "m1", demands: ["Port=80", "Route=https://a.test"]), _running, "10.0.0.1:80");
        var record = new CertificateRecord { Expires = _now.AddDays(days), Error = error };
        _snapshot = _snapshot with { Certificates = _snapshot.Certificates.Add("a.test", record).Add("unused.test", record) };

        Assert.Equal(expected, Find());
    }

    [Theory]
    [InlineData(true, "fleetctl retry-certificate a.test")]
    [InlineData(false, "fleetctl status")]
    public void The_alert_of_a_paused_order_names_the_retry(bool isPausing, string next)
    {
        Put(Fleets.Job("web.service", "m1", demands: ["Port=80", "Route=https://a.test"]), _running, "10.0.0.1:80");
        var record = new CertificateRecord { Expires = _now.AddDays(20), Error = "refused", RetryAt = isPausing ? _now : null };
        _snapshot = _snapshot with { Certificates = _snapshot.Certificates.Add("a.test", record) };

        Assert.Equal(("CertificateFails a.test", next), (Find(), _known[0].Next));
    }

    [Fact]
    public void Only_recent_restarts_count_and_a_new_leader_does_not_end_their_alert_early()
    {
        Put(Fleets.Job("a.service", "m1"), _running with { Restarts = 50 });
        Assert.Equal("", Find());
        Put(Fleets.Job("a.service", "m1"), _running with { Restarts = 54 });
        Assert.Equal("FleetUnitRestartsOften a.service", Find());

        _restarts = new();
        Assert.Equal("FleetUnitRestartsOften a.service", Find());
        _now = _now.AddMinutes(15);
        Assert.Equal("", Find());
    }

    [Fact]
    public void The_failure_of_a_timers_service_lasts_through_its_next_run()
    {
        Put(Fleets.Job("a.timer", "m1").With(new("01", "[Timer]\nOnCalendar=daily\n")), _running);
        var service = Fleets.Job("a.service", "m1", TargetState.Loaded);
        Put(service, new("loaded", "failed", "failed"));
        Assert.Equal("FleetUnitFailed a.service", Find());
        Put(service, new("loaded", "activating", "start"));
        Assert.Equal("FleetUnitFailed a.service", Find());
        Put(service, new("loaded", "inactive", "dead"));
        Assert.Equal("", Find());
    }

    [Fact]
    public void The_reports_of_a_machine_become_alerts_and_its_loss_does_not_empty_its_disk()
    {
        var reported = _machine with { Vitals = new([new("/srv", 1, 10, 95)], [], ["/etc/a"], IsConfdDown: true) };
        Put(RegistryJson.ReadMachine("m1", RegistryJson.WriteMachine(reported))!);
        Assert.Equal("ConfdFails /etc/a, DaemonDown m1, DiskAlmostFull m1:/srv", Find());
        Assert.Contains(_known, alert => alert is { Cause: "/srv on m1 uses 95% of its inodes", Next: "df -i" });

        _snapshot = RegistrySnapshot.Empty with { Absent = _snapshot.Absent.Add("m1", new(IsGone: false, HasNotes: true)) };
        Assert.Equal("DiskAlmostFull m1:/srv, FleetMachineLost m1", Find());
    }

    [Theory]
    [InlineData("""{"fullDisks":[null],"failingRoutes":[],"failingFiles":[]}""")]
    [InlineData("""{"fullDisks":null}""")]
    [InlineData("""{"fullDisks":[],"failingRoutes":[],"failingFiles":[],"lastBackup":"9999-12-31T23:59:59Z"}""")]
    [InlineData("7")]
    public void A_damaged_report_costs_neither_the_machine_nor_the_leader(string vitals)
    {
        Put(RegistryJson.ReadMachine("m1", $$"""{"x-vitals":{{vitals}} }""")! with { IsMember = true });

        Assert.Equal("", Find());
    }

    [Theory]
    [InlineData(23, null, "")]
    [InlineData(25, null, "BackupIsOld")]
    [InlineData(99, 47, "")]
    [InlineData(99, 49, "BackupIsOld")]
    public void A_cluster_needs_its_first_backup_after_a_day_and_may_miss_one(int age, int? backupAge, string expected)
    {
        var last = _now - (backupAge * TimeSpan.FromHours(1));
        Put(_machine with { Vitals = MachineVitals.None with { FirstStart = _now.AddHours(-age), LastBackup = last } });

        Assert.Equal(expected, Find());
    }

    [Theory]
    [InlineData(MemberRow.Unhealthy, "no space left", "EtcdDiskIsFull 1")]
    [InlineData(MemberRow.Unhealthy, "silent", "EtcdMemberUnhealthy 1")]
    [InlineData(MemberRow.Unhealthy, "NOSPACE", "EtcdHasAlarm store_full")]
    public void The_fault_of_a_member_lasts_until_it_is_seen_healthy(string state, string detail, string expected)
    {
        Assert.Equal(expected, Find(EtcdHealth.Of([new("1", "", "h1", "", state, detail)])));
        Assert.Equal(expected, Find());
        Assert.Equal($"{expected}, EtcdMembersUnknown", Find(EtcdHealth.Unknown("refused")));
        Assert.Equal("", Find(EtcdHealth.Of([new("1", "", "h1", "", MemberRow.Healthy, "")])));
    }

    [Fact]
    public void A_member_that_has_diverged_has_its_own_alert() => Assert.Equal(
        "EtcdMemberDiverged 1", Find(EtcdHealth.Of([new("1", "", "h1", "", MemberRow.Unhealthy, "stopped") { Codes = "diverged" }])));

    [Fact]
    public void A_halted_operation_counts_unless_a_user_has_aborted_repeated_or_mended_it()
    {
        var restart = new Operation("1", new(OperationKind.Restart) { Units = ["a.service"] }, OperationPhase.Done, [], [], _now);
        Put(restart.Halt(OperationReason.Aborted));
        Assert.Equal("", Find());
        Put(restart.Halt(new(ReasonCode.UnitFailed, "it failed")));
        Assert.Equal("FleetOperationHalted restart a.service", Find());
        Put(restart with { Id = "2", Time = _now.AddSeconds(1) });
        Assert.Equal("", Find());

        Put(restart.Halt(new(ReasonCode.UnitFailed, "it failed", "a.service")) with { Id = "3", Time = _now.AddSeconds(2) });
        Assert.Equal("", Find());
        Put(Fleets.Job("a.service", "m1"), new("loaded", "failed", "failed"));
        Assert.Equal("FleetOperationHalted restart a.service, FleetUnitFailed a.service", Find());
        Put(Fleets.Job("a.service", "m1"), _running);
        Assert.Equal("", Find());
    }

    [Fact]
    public void A_halted_drain_counts_while_its_machine_has_units()
    {
        _snapshot = _snapshot with { Drains = _snapshot.Drains.Add("m1", new(StopLimits.Default, "it failed")) };
        Assert.Equal("", Find());
        Put(Fleets.Job("a.service", "m1"), _running);
        Assert.Equal("FleetOperationHalted drain m1", Find());
    }

    [Theory]
    [InlineData("00", "01", "FleetDeploymentHalted 1")]
    [InlineData("01", "00", "")]
    public void A_halted_deployment_of_healthy_units_counts_if_it_has_left_both_versions(string from, string to, string expected)
    {
        Put(Fleets.Job("a.service", "m1"), _running);
        Put(Fleets.Job("b.service", "m1"), _running);
        var applied = new DeployStep("a.service", To: "00", [], TargetState.Launched, RunsOnce: false, From: "01");
        var plan = new DeployPlan(_now, new(1, 1, default, default), [applied, applied with { Unit = "b.service", From = from, To = to }]);
        _snapshot = _snapshot with { Deployments = _snapshot.Deployments.Add(1, new(1, plan, new(OperationPhase.Halted, 1, 1))) };

        Assert.Equal(expected, Find());
    }

    [Fact]
    public void A_halted_deployment_with_unknown_units_counts_until_a_later_one_is_done()
    {
        var plan = new DeployPlan(_now, new(1, 1, default, default), []);
        _snapshot = _snapshot with { Deployments = _snapshot.Deployments.Add(1, new(1, plan, new(OperationPhase.Halted, 0, 0))) };
        Assert.Equal("FleetDeploymentHalted 1", Find());

        _snapshot = _snapshot with { Deployments = _snapshot.Deployments.Add(2, new(2, plan, new(OperationPhase.Done, 0, 0))) };
        Assert.Equal("", Find());
    }

    [Fact]
    public void Many_faults_of_one_kind_are_counted_and_displace_no_known_one()
    {
        foreach (int number in Enumerable.Range(100, 30).Reverse())
        {
            Put(Fleets.Job($"{number}.service", "m1"), new("loaded", "failed", "failed"));
            Assert.Contains("129.service", Find(), StringComparison.Ordinal);
        }

        Assert.Equal((21, "10 more of this kind"), (_known.Length, _known[^1].Cause));
    }

    [Fact]
    public void A_registry_without_a_fleetd_does_not_pass_for_healthy() =>
        Assert.Equal("FleetClusterDown", Assert.Single(AlertRules.Current(RegistrySnapshot.Empty, etcd: null)).Name);

    [Fact]
    public void The_restarts_of_a_unit_count_neither_after_its_stop_nor_after_a_new_start()
    {
        var unit = Fleets.Job("a.service", "m1");
        Put(unit, _running with { Restarts = 1 });
        Assert.Equal("", Find());
        Put(unit with { TargetState = TargetState.Loaded }, new("loaded", "inactive", "dead") { Restarts = 9 });
        Assert.Equal("", Find());
        Put(unit, _running with { Restarts = 1 });
        Assert.Equal("", Find());
    }

    [Fact]
    public void The_failure_of_a_sockets_service_ends_with_its_next_start_or_with_a_stop()
    {
        Put(Fleets.Job("a.socket", "m1").With(new("01", "[Socket]\nListenStream=80\n")), _running);
        var service = Fleets.Job("a.service", "m1", TargetState.Loaded);
        Put(service, new("loaded", "failed", "failed"));
        Assert.Equal("FleetUnitFailed a.service", Find());
        Put(service, _running);
        Assert.Equal("", Find());
        Put(service with { StopId = "1" }, new("loaded", "failed", "failed"));
        Assert.Equal("", Find());
    }

    [Fact]
    public void A_lost_machine_does_not_keep_the_alert_of_another_ones_disk()
    {
        _snapshot = _snapshot with { Absent = _snapshot.Absent.Add("m2", new(IsGone: false, HasNotes: true)) };
        Put(_machine with { Vitals = new([new("/srv", 1, 95, 10)], [], []) });
        Assert.Equal("DiskAlmostFull m1:/srv, FleetMachineLost m2", Find());
        Assert.Contains(_known, alert => alert.Cause == "/srv on m1 uses 95% of its space");
        Put(_machine);
        Assert.Equal("FleetMachineLost m2", Find());
    }

    [Fact]
    public void The_machine_of_a_member_stays_missing_until_it_is_back_also_while_the_members_are_unknown()
    {
        _snapshot = _snapshot with { MemberMachines = _snapshot.MemberMachines.Add("2", "m2") };
        _known = [AlertKind.MachineLost.Of("m2", "", "").Alert, AlertKind.MachineLost.Of("forgotten", "", "").Alert];
        Assert.Equal("FleetMachineLost m2", Find());
        Put(Fleets.Machine("m2"));
        Assert.Equal("", Find());
    }

    [Theory]
    [InlineData("pager", false, "AlertsNotDelivered")]
    [InlineData("corrected", false, null)]
    [InlineData("corrected", true, "FleetClusterDown")]
    public void The_present_receiver_needs_a_sender_and_its_heartbeat(string secret, bool cannotLead, string? expected)
    {
        Put(_machine with { IsEngineDisabled = cannotLead });
        var ledger = AlertLedger.Empty with { Setting = new("pager", _now), HeartbeatError = "refused" };

        var alerts = AlertRules.Current(_snapshot with { AlertSetting = new(secret, _now), Alerts = ledger }, etcd: null);

        Assert.Equal(expected, alerts.SingleOrDefault()?.Name);
    }

    [GeneratedRegex(@"- alert: (\w+)")]
    private static partial Regex RuleName();

    private void Put(MachineState machine) => _snapshot = _snapshot with { Machines = _snapshot.Machines.SetItem(machine.Id, machine) };

    private void Put(Operation one) => _snapshot = _snapshot with { Operations = _snapshot.Operations.SetItem(one.Id, one) };

    private void Put(Job job, UnitState state, string? endpoint = null)
    {
        var states = RegistrySnapshot.Sorted<PublishedState>().Add("m1", new(job.Name, "m1", state, "00") { Endpoint = endpoint });
        _snapshot = _snapshot with
        {
            Jobs = _snapshot.Jobs.SetItem(job.Name, job),
            StatesByUnit = _snapshot.StatesByUnit.SetItem(job.Name, states),
        };
    }

    private string Find(EtcdHealth? etcd = null)
    {
        var overview = etcd is null ? Survey.Of(_snapshot) : Survey.Of(_snapshot, etcd);
        _restarts.Add(overview.Units, _now);
        _faults = AlertRules.Find(new(_snapshot, overview, _now, _restarts, _known));
        _known = Array.ConvertAll(_faults, fault => fault.Alert);
        return string.Join(", ", _known.Select(alert => $"{alert.Name} {alert.Subject}".TrimEnd()).Order(StringComparer.Ordinal));
    }
}
