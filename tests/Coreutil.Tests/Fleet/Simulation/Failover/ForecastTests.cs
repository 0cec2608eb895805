using Coreutil.Fleet.Failover;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Data;

namespace Coreutil.Tests.Fleet.Simulation.Failover;

public sealed class ForecastTests
{
    private const string Web = "Port=auto\nRoute=http://shop.test\n";

    [Theory]
    [SlowTest]
    [InlineData("", "web.service, about 40s and its start: it moves to m2\n    Advice: run a template with Instances=2", "m2")]
    [InlineData("Conflicts=db@2*", "it moves to m3", "m3")]
    [InlineData("Conflicts=db@2* db@3*", "web.service, until the machine is back: no other machine fits", null)]
    [InlineData("MachineID=m1", "Advice: remove MachineID=", null)]
    [InlineData("Sticky=true", "Last backup: none\n    Advice: add Backup= to web.service", null)]
    public void The_forecast_of_a_single_instance_comes_true(string demands, string forecast, string? successor)
    {
        using var site = new ReplicatedFleet();
        site.Fleet.StartOn("m1", ScriptedFleet.Text("web", Web + demands), "web");
        Assert.Contains(forecast, site.Fleet.Type("status --failover --machine m1"), StringComparison.Ordinal);
        Assert.DoesNotContain("shop.test", site.Fleet.Type("status --failover --machine m2"), StringComparison.Ordinal);

        site.Fleet.Do(site["m1"].LosePower);
        site.Fleet.Pass(50);
        Assert.Equal(successor, site.Fleet.Machines.SingleOrDefault(machine => machine.Host.IsRunning("web.service"))?.Id);
    }

    [Fact]
    public void A_site_falls_with_its_primary_and_for_long_with_the_last_standby_or_the_quorum()
    {
        using var site = new ReplicatedFleet();
        site.Fleet.Start(ScriptedFleet.Text("web", $"{Web}Connect=db:15432"), "web@1", "web@2");
        Assert.Equal(["until a standby takes over", "until the primary notices", "until the primary notices"], Durations());

        site["m3"].Host.Sick = "v1";
        Assert.Equal(["until the machine is back", "until the machine is back"], Durations());

        site["m3"].Host.Sick = null;
        site.Down.Add("m3");
        Assert.Equal(["until the machine is back", "until the machine is back", "until the primary notices"], Durations());

        IEnumerable<string> Durations()
        {
            site.Fleet.Pass(5);
            return site.Fleet.Type("status --failover").Split("shop.test, ").Skip(1).Select(rest => rest.Split(':')[0]);
        }
    }

    [Fact]
    public void A_single_database_has_the_age_of_its_backup_and_its_site_is_advised_to_join_it()
    {
        using var fleet = BackupFleet.Start("Port=5432");
        fleet.StartOn("m1", ScriptedFleet.Text("web", $"{Web}Connect=db:15432"), "web");
        fleet.Pass(300);

        Assert.Equal(
            """
            If m2 fails:
              http://shop.test, until the machine is back: it needs db.service
                Advice: with MachineOf=db.service in web.service, only one machine can take it down
              db.service, until the machine is back: db.service stays with its data, by Backup=
                Last backup: 5min ago

            """,
            fleet.Type("status --failover --machine m2"));
        Assert.Equal("If m3 fails:\n  nothing goes down\n", fleet.Type("status --failover --machine m3"));
    }

    [Fact]
    public void A_worker_falls_with_its_database_and_a_drain_names_only_what_has_clients()
    {
        using var fleet = BackupFleet.Start("Port=5432");
        fleet.StartOn("m1", ScriptedFleet.Text("worker", "Connect=db:15432"), "worker");

        fleet.Type("status --failover --machine m2").Says("worker.service, until the machine is back: it needs db.service");
        Assert.Matches(@"^Note: db.service is down while m2 is off: .*\ndb.service stays", fleet.Type("drain --dry-run m2"));
    }

    [Theory]
    [InlineData("m2", "m1", Recovery.Machine)]
    [InlineData("m2 m3", "m1", Recovery.Address)]
    [InlineData("m2 m3", "m3", Recovery.Machine)]
    [InlineData("m2 m3", "m2 m3", Recovery.Address)]
    public async Task A_site_falls_with_its_ingress(string ingresses, string withLostLink, Recovery expected)
    {
        var cluster = new SketchedCluster();
        cluster.Run("web", ScriptedFleet.Text("web", Web));
        cluster.ChangeMachines(ingresses, machine => machine with { Ingress = new(80, 443, false, null) });
        cluster.ChangeMachines(withLostLink, machine => machine with { Vitals = machine.Vitals with { DownLinks = ["eth0"] } });

        var loss = Assert.Single(await cluster.Operations.ForecastAsync("m2", TestContext.Current.CancellationToken));
        Assert.Equal(expected, Assert.Single(loss.Outages).Recovery);
    }
}
