using Coreutil.Tests.Fleet.Simulation.Applications;

using static Coreutil.Tests.Fleet.Simulation.Failover.ReplicatedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Failover;

public sealed class PrimaryTests
{
    [Fact]
    public void Only_the_primary_gets_clients_and_the_others_are_healthy_standbys()
    {
        using var site = new ReplicatedFleet();

        Assert.Equal(("m1", "m2 m3"), (site.Serving, site.Demoted));
        Assert.Matches(@"(?s)3 wanted, 3 running.*m1\s+running\s+0\s+primary.*m2\s+standby.*m3\s+standby", site.Fleet.Type("status"));
        Assert.DoesNotContain(site.Faults, fault => fault.StartsWith("Fleet", StringComparison.Ordinal));
        site.Promote("m3");
        Assert.Equal(("m3", "m1 m2"), (site.Serving, site.Demoted));
    }

    [Fact]
    public void The_later_claim_wins_also_over_a_former_primary_whose_fleetd_ends_and_returns()
    {
        using var site = new ReplicatedFleet();

        site.Fleet.Do(site["m1"].Kill);
        site.Promote("m1", "m2");
        Assert.Equal(("m2", "m1 m3"), (site.Serving, site.Demoted));

        site.Fleet.Do(site["m1"].Start);
        site.Fleet.Pass(10);
        Assert.Equal(("m2", "m1 m3"), (site.Serving, site.Demoted));
        Assert.Contains("another instance began to pass it later", site.Fleet.Type("status"), StringComparison.Ordinal);

        site.Promote("m1");
        Assert.Equal("m1", site.Serving);
    }

    [Fact]
    public void A_restart_of_fleetd_takes_no_client_from_the_primary()
    {
        using var site = new ReplicatedFleet();
        site.Fleet.Do(site["m1"].Kill);
        site.Fleet.Do(site["m1"].Start);

        for (int step = 0; step < 100; step++)
        {
            site.Fleet.Pass(0.1);
            Assert.Equal(("m1", "m2 m3"), (site.Serving, site.Demoted));
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Without_a_healthy_primary_nobody_gets_clients_and_an_alert_says_so(bool isSick)
    {
        using var site = new ReplicatedFleet();
        site["m1"].Host.Sick = isSick ? "v1" : null;
        site.Promote(isSick ? ["m1"] : []);
        site.Fleet.Pass(3);

        Assert.Empty(site.Serving);
        Assert.Single(site.Faults, fault => fault.StartsWith("FleetNoPrimary: db@.service has no primary", StringComparison.Ordinal));
    }

    [Fact]
    public void The_next_primary_takes_over_the_announced_key_of_a_dead_one()
    {
        using var site = new ReplicatedFleet($"{CheckPrimary}Announce=/services/db");
        site.Fleet.Do(site["m1"].LosePower);
        site.Promote("m3");

        string? value = null;
        site.Fleet.Do(async cancel => value = (await site.Fleet.Store.GetAsync("/services/db", new(), cancel)).Node.Value);
        Assert.Contains("\"m3\"", value, StringComparison.Ordinal);
        Assert.Equal("m3", site.Serving);
    }

    [Theory]
    [SlowTest]
    [InlineData("deploy FILE", "m1")]
    [InlineData("deploy FILE", "m3")]
    [InlineData("deploy --batch 3 --max-unavailable 3 FILE", "m1")]
    [InlineData("restart db@1 db@2 db@3", "m1")]
    [InlineData("restart db@1 db@2 db@3", "m3")]
    public void An_operation_takes_the_primary_last_also_if_that_changes_meanwhile(string command, string later)
    {
        using var site = new ReplicatedFleet();
        var (exit, screen) = site.Fleet.Begin(command.Replace("FILE", site.File("v2"), StringComparison.Ordinal));
        site.Fleet.Until(() => site.Fleet.Stops.Count > 0);
        site.Promote(later);
        site.Fleet.Until(() => exit.IsCompleted);

        Assert.True(exit is { Result: 0 }, screen.Error);
        Assert.EndsWith(later, site.Fleet.Stops[^1], StringComparison.Ordinal);
        Assert.Equal(1, site.Promotions);
    }

    [Fact]
    public void A_scale_keeps_the_primary()
    {
        using var site = new ReplicatedFleet(CheckPrimary);
        site.Promote("m3");
        site.Fleet.Type("scale db@ 1");
        site.Fleet.Pass(15);

        Assert.Equal(("m3", 0), (site.Serving, site.Promotions));
    }

    [Theory]
    [SlowTest]
    [InlineData(CheckPrimary)]
    [InlineData("")]
    public void A_deployment_that_leaves_only_standbys_is_restored_and_the_corrected_one_succeeds(string before)
    {
        using var site = new ReplicatedFleet(before);

        var (exit, text) = site.Fleet.Fleetctl($"deploy --timeout 30s {site.File("v2", "CheckPrimary=http://:8008/typo")}");
        Assert.True(exit == 1, text);
        Assert.Matches("(?s)has no primary.*The old version is restored", text);
        Assert.NotEmpty(site.Serving);

        site.Fleet.Type($"deploy {site.File("v2", CheckPrimary)}");
        Assert.Matches(@"^m\d$", site.Serving);
    }

    [Fact]
    public void A_deployment_of_a_service_that_had_no_primary_says_so_and_fails_for_its_route()
    {
        using var site = new ReplicatedFleet();
        site.Promote();

        Assert.Matches("(?s)Note: db@.service has no primary.*does not work", site.Fleet.Expect(1, $"deploy {site.File("v2")}"));
    }

    [Theory]
    [InlineData("CheckPrimary=/primary", "needs Port=")]
    [InlineData("Port=1234\nCheckPrimary=/primary\nCheck=/primary", "is the same as Check=")]
    [InlineData("Port=1234\nCheckPrimary=primary", "a path, or a URL")]
    [InlineData("Port=1234\nCheckPrimary=/primary\nBackup=vault", "replication would undo a restore")]
    [InlineData("Port=auto\nCheckPrimary=/primary\nSurge=true", "cannot be used with Surge=true")]
    [InlineData("Port=1234\nCheckPrimary=http://:8008/primary", "port 8008 of CheckPrimary= collides")]
    public async Task A_setting_that_cannot_work_is_refused(string demands, string reason)
    {
        var cluster = new SketchedCluster();
        cluster.SetSecret("vault", "1");
        cluster.Run("other", ScriptedFleet.Text("v1", "Port=8008"));

        var request = SketchedCluster.DryRun(("db", ScriptedFleet.Text("v1", demands, "StateDirectory=db\n")));
        Assert.Contains(reason, await cluster.RefusalOfAsync(request), StringComparison.Ordinal);
    }
}
