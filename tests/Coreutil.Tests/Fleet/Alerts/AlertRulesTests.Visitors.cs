using System.Text.Json.Nodes;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Fleet.Alerts;

// The faults that leave each route with a healthy instance.
public sealed partial class AlertRulesTests
{
    [Fact]
    public void A_lost_ingress_is_reported_unless_its_machine_is_drained()
    {
        var host = RegistryJson.ReadHost(RegistryJson.WriteHost(_snapshot.HostOf("m1")))!;
        _snapshot = _snapshot with { Absent = _snapshot.Absent.Add("m2", new(false, true)), Hosts = _snapshot.Hosts.Add("m2", host) };
        Assert.Equal("FleetMachineLost m2, IngressIsDown m2", Find());

        _snapshot = _snapshot with { Drains = _snapshot.Drains.Add("m2", new(StopLimits.Default)) };
        Assert.Equal("FleetMachineLost m2", Find());
    }

    [Fact]
    public void A_certificate_needs_a_source_and_a_short_one_counts_by_its_lifetime()
    {
        Put(Fleets.Job("web.service", "m1", demands: ["Port=80", "Route=https://a.test"]), _running, "m1:80");
        Assert.Equal("", Find());

        Put(_machine with { Ingress = new(80, 443, HasAcme: false) });
        Assert.Equal("CertificateMissing a.test", Find());

        var record = new CertificateRecord { Begins = _now, Expires = _now.AddDays(6) };
        _snapshot = _snapshot with { Certificates = _snapshot.Certificates.Add("a.test", record) };
        _now = _now.AddDays(4);
        Assert.Equal("", Find());

        _now = _now.AddDays(1);
        Assert.Equal("CertificateExpires a.test", Find());
    }

    [Fact]
    public void A_failing_route_names_its_instance_and_the_service_that_it_lacks()
    {
        Put(Instance(1, "Connect=db:5432"), _running, "m1:1");
        Put(Instance(2, "Connect=db:5432"), _running, "m1:2");
        Put(_machine with { Vitals = new([], ["a.test"], []) { FailedVisits = [new("a.test", "m1:2", Hangs: true)] } });

        Assert.Equal("RouteFails a.test", Find());
        Assert.Matches("web@2.service does not answer; it connects to db, which has no healthy", _known[0].Cause);
    }

    [Theory]
    [InlineData("OnCalendar=minutely", 2, "")]
    [InlineData("OnCalendar=minutely", 3, "FleetTimerOverdue a.timer")]
    [InlineData("OnUnitInactiveSec=1h", 179, "")]
    [InlineData("OnUnitInactiveSec=1h", 180, "FleetTimerOverdue a.timer")]
    [InlineData("OnActiveSec=1", 9999, "")]
    public void A_timer_is_overdue_after_three_missed_firings(string line, int minutes, string expected)
    {
        var timer = Fleets.Job("a.timer", "m1").With(new("01", $"[Timer]\n{line}\n"));
        Put(timer with { Runs = new(new UnitRun("m1", _now, RunResult.Running)) }, _running);
        _now = _now.AddMinutes(minutes);

        Assert.Equal(expected, Find());
    }

    [Fact]
    public void Kills_and_a_firewall_reach_the_leader()
    {
        var vitals = MachineVitals.None with { Kills = new(3, "php.service", 900 << 20), BlockedConnections = [new("a.service", "")] };
        Put(RegistryJson.ReadMachine("m1", RegistryJson.WriteMachine(_machine with { Vitals = vitals }))!);

        Assert.Equal("ConnectIsBlocked m1, OutOfMemory m1", Find());
        Assert.Matches("killed 3 processes .* php.service with 900M", _known[^1].Cause);
    }

    [Theory]
    [InlineData("chat.googleapis.com", "text")]
    [InlineData("a.logic.azure.com", "text content allowed_mentions alerts type attachments")]
    [InlineData("chat.googleapis.com.test", "text content allowed_mentions alerts")]
    public void Each_receiver_gets_its_own_body(string host, string fields)
    {
        var body = JsonNode.Parse(AlertMessage.Test("n\"1").BodyFor(new($"https://{host}/hook")))!.AsObject();

        Assert.Equal(fields, string.Join(' ', body.Select(field => field.Key)));
    }
}
