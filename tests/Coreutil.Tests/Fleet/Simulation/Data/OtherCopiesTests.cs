using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Failover;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// The advice for a site with uploads, its worker, and a replicated database. The site and the worker run on m2.
public sealed class OtherCopiesTests : IDisposable
{
    private readonly ReplicatedFleet _site = new($"{ReplicatedFleet.CheckPrimary}Sticky=strict\n[Service]\nStateDirectory=db");
    private readonly string _replica;

    public OtherCopiesTests()
    {
        _replica = Fleet.Registry.Jobs.Values.Single(job => job.TargetMachine == "m2").Name;
        Fleet.Vault.Disks[("m2", "/var/lib/uploads")] = 1;
        Fleet.Type($"secret set vault {Fleet.Write("vault.env", BackupFleet.Secret)}");
        string worker = Fleet.Write("worker.service", Service("Sticky=strict\nMachineOf=web.service", "uploads"));
        Fleet.Type($"deploy {Web("MachineID=m2")} {worker}");
        Fleet.Type($"deploy {Web("")}");
        Assert.Equal(("m2", "m2"), (Fleet.PlaceOf("web"), Fleet.PlaceOf("worker")));
    }

    private ScriptedFleet Fleet => _site.Fleet;

    public void Dispose() => _site.Dispose();

    [Fact]
    public void The_forecast_knows_that_the_backups_of_the_site_have_the_data_of_its_worker()
    {
        Fleet.Pass(300);

        string forecast = Fleet.Type("status --failover --machine m2");

        forecast.Says("worker.service stays with its data, by Sticky=strict\n    Last backup: 5min ago\n");
        Assert.DoesNotContain("Advice: ", forecast, StringComparison.Ordinal);
    }

    [Fact]
    public void A_drain_with_data_moves_the_site_and_leaves_the_replica()
    {
        Fleet.Type("drain --with-data m2");

        Assert.Equal("m2", Fleet.PlaceOf(_replica));
        Assert.NotEqual("m2", Fleet.PlaceOf("web"));
        Fleet.Expect(1, $"data move {_replica} m3").Says("is a replica, and has no backups");
    }

    [Fact]
    public void A_lost_standby_is_no_failure_of_a_restore()
    {
        Fleet.LoseSecond();

        string text = Fleet.Type("data restore --lost --force m2");

        text.Says($"{_replica} is a replica, and needs no restore");
        Assert.NotEqual("m2", Fleet.PlaceOf("web"));
    }

    [Fact]
    public void A_site_that_is_not_healthy_after_its_restore_blames_no_lost_standby()
    {
        Fleet.LoseSecond();
        _site["m1"].Host.Sick = _site["m3"].Host.Sick = "web";

        string text = Fleet.Expect(1, "data restore --force web");

        Assert.Matches("web.service .*check", text);
        Assert.DoesNotContain("restore that too", text, StringComparison.Ordinal);
    }

    private string Web(string demands) => Fleet.Write(
        "web.service",
        ScriptedFleet.Text("web", $"Backup=vault\nPort=8080\nCheck=/\nConnect=db:15432\n{demands}", "StateDirectory=uploads\n"));
}
