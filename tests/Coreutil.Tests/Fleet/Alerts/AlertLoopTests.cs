using System.Net;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Secrets;
using Coreutil.Tests.Fleet.Simulation;

namespace Coreutil.Tests.Fleet.Alerts;

// docs/reference/alerts.md, on three simulated machines.
public sealed partial class AlertLoopTests : IDisposable
{
    private const string Routed = "Port=8080\nCheck=/up\nRoute=http://shop.test";
    private const string Failed = "FleetUnitFailed bad.service";
    private const string Outage = "firing RouteIsDown shop.test";
    private readonly ScriptedFleet _fleet = new();
    private readonly RecordedLog _log = new();
    private readonly List<Task> _loops = [];
    private readonly FakeReceiver _receiver;
    private string _alarm = "";

    public AlertLoopTests()
    {
        _receiver = new(_fleet.Time);
        var members = new EtcdSurvey(_ => Task.FromResult(EtcdHealth.Of([new("1", "", "h1", "", MemberRow.Healthy, _alarm)])), _fleet.Time);
        foreach (var machine in _fleet.Machines)
        {
            var loop = new AlertLoop(GroundOf(machine), members, () => IsLeader(machine), TimeSpan.FromSeconds(30), _log);
            _fleet.Do(() => _loops.Add(loop.RunAsync(machine.Ended)));
        }

        Run($"secret set pager {_fleet.Write("pager", FakeReceiver.Secret)}");
        _fleet.Pass(2);
        Enable();
    }

    private SimulatedMachine Leader => _fleet.Machines.Single(IsLeader);

    private int Writes => _fleet.Store.History.Count(line => line.Contains("x-alerts", StringComparison.Ordinal));

    public void Dispose()
    {
        _fleet.Dispose();
        Assert.All(_loops, loop => Assert.Null(loop.Exception));
    }

    [Fact]
    public void The_receiver_and_the_commands_learn_of_the_beginning_and_the_end()
    {
        StartBadUnit();
        Assert.Equal(0, _fleet.Fleetctl("alerts").Exit);
        _fleet.Pass(60);

        var (exit, text) = _fleet.Fleetctl("alerts");
        Assert.Equal(1, exit);
        Assert.Matches(@"Alert FleetUnitFailed since .*: bad.service has failed on m\d.*\n  next: fleetctl logs bad.service\n", text);
        Assert.Contains("Alert FleetUnitFailed", Run("status"), StringComparison.Ordinal);
        Assert.StartsWith("""[{"name":"FleetUnitFailed",""", _fleet.Fleetctl("alerts -o json").Text, StringComparison.Ordinal);
        int writes = Writes;
        _fleet.Pass(300);
        Assert.Equal(writes, Writes);

        Run("stop bad");
        _fleet.Pass(30);
        Assert.Equal([$"firing {Failed}", $"ended {Failed}"], _receiver.Entries);
        Assert.StartsWith("No alerts.", Run("alerts"), StringComparison.Ordinal);
        Assert.Equal(Convert.ToBase64String("ann:hush"u8), _receiver.Login);
    }

    [Fact]
    public void The_alert_of_a_job_says_once_that_it_has_failed()
    {
        Run($"start --no-block {_fleet.Write("job.service", ScriptedFleet.Text("false", "Once=true", "Type=oneshot\n"))}");
        _fleet.Pass(120);

        Assert.Matches(@"job.service has failed on m\d with exit code", _fleet.Fleetctl("alerts").Text);
    }

    [Fact]
    [SlowTest]
    public void Good_deployments_a_drain_and_a_stop_send_and_write_nothing()
    {
        AddIngress();
        int writes = Writes;
        for (int version = 0; version <= 10; version++)
        {
            Run($"deploy {_fleet.Write("web.service", ScriptedFleet.Text($"v{version}", Routed))}");
        }

        Run($"drain {_fleet.Registry.Jobs["web.service"].TargetMachine}");
        Run("restart web");
        Run("stop web");
        _receiver.Heartbeats = 0;
        _fleet.Pass(720);

        Assert.Empty(_receiver.Attempts);
        Assert.Equal(writes, Writes);
        Assert.InRange(_receiver.Heartbeats, 11, 12);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(30)]
    public void A_bad_release_is_reported_within_90_seconds_also_beside_another_alert(int headStart)
    {
        AddIngress();
        Run($"deploy {_fleet.Write("web.service", ScriptedFleet.Text("v1", Routed))}");
        StartBadUnit();
        _fleet.Pass(headStart);

        string release = _fleet.Write("web.service", ScriptedFleet.Text("sick", Routed));
        _ = _fleet.Begin($"deploy --timeout 5m {release}", TestContext.Current.CancellationToken);
        _fleet.Until(() => _fleet.Behind("shop.test") is []);
        _fleet.Pass(60);
        Assert.DoesNotContain(Outage, _receiver.Entries);
        _fleet.Pass(30);

        Assert.Equal([$"firing {Failed}", Outage], _receiver.Entries.Order());
        AssertPauses(seconds: 10);
    }

    [Theory]
    [InlineData(false, 0)]
    [InlineData(false, 10)]
    [InlineData(false, 25)]
    [InlineData(true, 10)]
    public void The_route_of_a_dead_machine_is_reported_within_90_seconds_also_beside_another_alert(bool isLeader, int offset)
    {
        AddIngress();
        var home = _fleet.Machines.First(machine => IsLeader(machine) == isLeader);
        _fleet.Start(ScriptedFleet.Text("v1", $"{Routed}\nMachineID={home.Id}"), "web");

        // The machine dies just after its third heartbeat from now, so that the registry shows it for the whole TTL.
        _fleet.Until(IsDue);
        _fleet.Until(() => !IsDue());
        _fleet.Pass(offset);
        _fleet.Start(ScriptedFleet.Text("false", $"MachineID={_fleet.Machines.First(machine => machine != home).Id}"), "bad");
        _fleet.Pass(30.5 - offset);
        _fleet.Do(home.LosePower);
        _fleet.Pass(85);

        Assert.Contains(Outage, _receiver.Entries);
        AssertPauses(seconds: 10);

        bool IsDue() => Leader.Fleetd!.Registry.MachinesDue([home.Id], TimeSpan.FromSeconds(30)).Count > 0;
    }

    [Fact]
    public void A_bad_release_is_reported_within_90_seconds_although_the_leader_dies()
    {
        AddIngress();
        string demands = $"{Routed}\nMachineID={_fleet.Machines.First(machine => !IsLeader(machine)).Id}";
        _fleet.Start(ScriptedFleet.Text("v1", demands), "web");
        string release = _fleet.Write("web.service", ScriptedFleet.Text("sick", demands));
        _ = _fleet.Begin($"deploy --timeout 5m {release}", TestContext.Current.CancellationToken);
        _fleet.Until(() => _fleet.Behind("shop.test") is []);
        _fleet.Pass(40);
        _fleet.Do(Leader.Kill);
        _fleet.Pass(50);

        Assert.Equal([Outage], _receiver.Entries);
    }

    [Theory]
    [InlineData("long", 0)]
    [InlineData("sick", 1)]
    public void A_release_may_start_as_slowly_as_its_file_says(string program, int outages)
    {
        AddIngress();
        _fleet.Start(ScriptedFleet.Text("v1", Routed), "web");

        string release = _fleet.Write("web.service", ScriptedFleet.Text(program, $"{Routed}\nDeployTimeoutSec=180"));

        Assert.Equal(outages, _fleet.Fleetctl($"deploy {release}").Exit);
        Assert.Equal(Enumerable.Repeat(Outage, outages), _receiver.Entries);
    }

    [Theory]
    [InlineData("destroy web")]
    [InlineData("restart web")]
    public void A_halted_deployment_outlasts_one_of_other_units_and_ends_for_good_when_it_is_mended(string remedy)
    {
        const string Checked = "Port=8080\nCheck=/up\nMachineID=m1";
        var host = _fleet.Machines[0].Host;
        _fleet.Start(ScriptedFleet.Text("v1", Checked), "web");
        _fleet.Deploy("web", ScriptedFleet.Text("sick", Checked));
        _fleet.Pass(20);
        host.Sick = "v1";
        _fleet.Finish();
        Run($"deploy {_fleet.Write("other.service", ScriptedFleet.Text("v2"))}");
        _fleet.Pass(100);
        Assert.Equal(["firing FleetDeploymentHalted 1", "firing FleetUnitUnhealthy web.service"], _receiver.Entries);

        host.Sick = null;
        Run(remedy);
        _fleet.Pass(30);
        host.Sick = "v1";
        _fleet.Pass(100);

        Assert.Equal(["firing FleetDeploymentHalted 1", "ended FleetDeploymentHalted 1"], _receiver.Entries.Where(one => one[^1] == '1'));
    }

    [Theory]
    [InlineData("export HEARTBEAT_URL=https://a.invalid/hush", "line 2 of the secret pager: HEARTBEAT_URL is not set")]
    [InlineData("HEARTBEAT_URL=https://a.invalid/hush # ours", "move a comment to its own line")]
    [InlineData("HEARTBEAT_URL=https://ann:1#hush@a.invalid/", "%23")]
    [InlineData("ALERT_URL=https://b.invalid/hush", "several lines with ALERT_URL")]
    public void A_line_that_would_be_misread_is_refused_without_its_value(string line, string reason)
    {
        var (exit, text) = _fleet.Fleetctl($"secret set pager {_fleet.Write("other", $"ALERT_URL=https://a.invalid/hush\n{line}\n")}");

        Assert.Equal(1, exit);
        Assert.Contains(reason, text, StringComparison.Ordinal);
        Assert.DoesNotContain("hush", text, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(HttpStatusCode.TooManyRequests, false, "returns the HTTP status 429")]
    [InlineData(HttpStatusCode.Found, false, "returns the HTTP status 302")]
    [InlineData(null, false, "does not answer within 10 seconds")]
    [InlineData(null, true, "accepts no connection")]
    public void An_undelivered_alert_stops_the_heartbeat_and_outlives_its_end_and_its_leader(
        HttpStatusCode? status, bool isAbsent, string reason)
    {
        (_receiver.Status, _receiver.IsAbsent) = (status, isAbsent);
        StartBadUnit();
        _fleet.Pass(80);
        _receiver.Heartbeats = 0;
        string shown = Run("status");
        Run("destroy bad");
        _fleet.Pass(20);
        string lost = KillLeader();
        _fleet.Pass(100);
        Assert.Equal(0, _receiver.Heartbeats);

        (_receiver.Status, _receiver.IsAbsent) = (HttpStatusCode.NoContent, false);
        _fleet.Pass(70);

        Assert.Contains($"AlertsNotDelivered: messages wait, because ALERT_URL {reason}", shown, StringComparison.Ordinal);
        Assert.Equal([$"ended {Failed}", lost], _receiver.Entries);
        Assert.NotEqual(0, _receiver.Heartbeats);
        Assert.NotEqual(0, _log.Count(reason));
        Assert.DoesNotMatch(@"hush|\.invalid", shown + string.Concat(_log.Lines));
        AssertPauses(seconds: 60);
        Assert.DoesNotMatch("AlertsNotDelivered|FleetUnitFailed", _fleet.Fleetctl("alerts").Text);
    }

    [Fact]
    public void A_new_leader_continues_a_long_delay()
    {
        _fleet.Start(ScriptedFleet.Text("v1", "MachineMetadata=no=where"), "homeless");
        _fleet.Pass(500);
        string lost = KillLeader();
        _fleet.Pass(160);

        Assert.Equal([lost, "firing FleetUnitNotRunning homeless.service"], _receiver.Entries);
    }

    [Fact]
    public void The_heartbeat_pauses_without_the_store()
    {
        _fleet.Do(_fleet.Store.GoAway);
        _receiver.Heartbeats = 0;
        _fleet.Pass(150);
        Assert.Equal(0, _receiver.Heartbeats);

        _fleet.Do(_fleet.Store.ComeBack);
        _fleet.Until(() => _receiver.Heartbeats > 0);
        Assert.Empty(_receiver.Entries);
    }

    [Fact]
    public void A_store_that_refuses_the_ledger_is_reported_once()
    {
        _fleet.Store.FailingKey = (_fleet.Paths.AlertLedger, new EtcdUnavailableException(["full"]));
        _alarm = "NOSPACE";
        _fleet.Pass(200);

        Assert.Equal(["firing EtcdHasAlarm store_full"], _receiver.Entries);
    }

    [Fact]
    public void A_unit_that_waits_for_its_data_and_one_that_has_left_it_are_reported()
    {
        var home = _fleet.Machines.First(machine => !IsLeader(machine));
        _fleet.StartOn(home.Id, ScriptedFleet.Text("db", "Sticky=strict", "StateDirectory=a\n"), "strict");
        _fleet.StartOn(home.Id, ScriptedFleet.Text("db", "Sticky=true", "StateDirectory=b\n"), "loose");
        _fleet.Do(home.LosePower);
        _fleet.Pass(60);
        Run("unload loose");
        Run("start loose");
        _fleet.Pass(300);

        Assert.Equal(
            [$"FleetMachineLost {home.Id}", "FleetUnitAwayFromData loose.service", "FleetUnitWaitsForData strict.service"],
            _receiver.Entries.Select(entry => entry["firing ".Length..]).Order());
    }

    [Fact]
    public void The_secret_stays_usable_until_the_alerts_are_disabled()
    {
        var emptied = _fleet.Fleetctl($"secret set pager {_fleet.Write("other", "ALERT_URL=file:///hush\n")}");
        Assert.Contains("needs a line of the form ALERT_URL=", emptied.Text, StringComparison.Ordinal);
        Assert.Contains("alerts disable", _fleet.Fleetctl("secret rm pager").Text, StringComparison.Ordinal);

        Run($"secret set pager {_fleet.Write("other", "ALERT_URL=https://token@chat.invalid/new\n")}");
        StartBadUnit();
        _fleet.Until(() => _receiver.Entries.Count > 0);
        Assert.Equal(Convert.ToBase64String("token:"u8), _receiver.Login);

        _fleet.Do(cancel => new AlertSetup(GroundOf(Leader)).DisableAsync(cancel));
        Run("secret rm pager");
    }

    [Fact]
    public void A_refused_test_enables_nothing_and_the_next_attempt_sends_the_current_alerts()
    {
        _fleet.Do(cancel => new AlertSetup(GroundOf(Leader)).DisableAsync(cancel));
        StartBadUnit();
        _receiver.Status = HttpStatusCode.NotFound;

        Assert.Contains("HTTP status 404", Assert.Throws<InvalidDataException>(Enable).Message, StringComparison.Ordinal);
        _fleet.Pass(100);
        Assert.Empty(_receiver.Attempts);

        _receiver.Status = HttpStatusCode.NoContent;
        Enable();
        Assert.Equal([$"firing {Failed}"], _receiver.Entries);
    }

    [Fact]
    public void A_machine_of_fleet_1_0_that_may_lead_prevents_the_enabling()
    {
        var older = Fleets.Machine("old");
        _fleet.Do(cancel => _fleet.User.RegisterMachineAsync(older, TimeSpan.FromDays(1), cancel));
        _fleet.Pass(2);

        Assert.Contains("runs fleet 1.0", Assert.Throws<InvalidDataException>(Enable).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_long_timeout_excuses_no_outage_after_the_release_has_failed()
    {
        const string Patient = $"{Routed}\nDeployTimeoutSec=600";
        AddIngress();
        Run($"deploy {_fleet.Write("web.service", ScriptedFleet.Text("long", Patient))}");

        _fleet.Begin($"deploy {_fleet.Write("web.service", ScriptedFleet.Text("false", Patient))}");
        _fleet.Pass(90);

        Assert.Contains(Outage, _receiver.Entries);
    }

    private static bool IsLeader(SimulatedMachine machine) => machine.Fleetd?.Metrics.Current.LeaderSince > 0;

    private AlertGround GroundOf(SimulatedMachine machine)
    {
        var secrets = new StoredSecrets(new(SimulatedMachine.ClusterKey), _fleet.User);
        return new(machine.Fleetd!.Registry, _fleet.Store, _fleet.Paths, secrets, _receiver.Webhook, machine.Id, _fleet.Time);
    }

    private void Enable()
    {
        _fleet.Do(cancel => new AlertSetup(GroundOf(Leader)).EnableAsync("pager", cancel));
        _fleet.Pass(6);
    }

    /// <summary>Simulated machines have no proxy, so a machine that takes no units claims to have one.</summary>
    private void AddIngress()
    {
        var edge = Fleets.Machine("edge") with { IsNative = true, IsEngineDisabled = true, Ingress = new(80, 443, HasAcme: false) };
        _fleet.Do(cancel => _fleet.User.RegisterMachineAsync(edge, TimeSpan.FromDays(1), cancel));
        _fleet.Drain("edge");
    }

    /// <summary>Returns the entry that tells of the loss.</summary>
    private string KillLeader()
    {
        var leader = Leader;
        _fleet.Do(leader.Kill);
        return $"firing FleetMachineLost {leader.Id}";
    }

    private void StartBadUnit() => _fleet.Start(ScriptedFleet.Text("false"), "bad");

    private string Run(string line)
    {
        var (exit, text) = _fleet.Fleetctl(line);
        Assert.True(exit == 0, text);
        return text;
    }

    private void AssertPauses(int seconds) => Assert.All(
        _receiver.Attempts.Zip(_receiver.Attempts.Skip(1)), pair => Assert.True((pair.Second - pair.First).TotalSeconds >= seconds));
}
