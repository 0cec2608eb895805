using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Overview;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// fleetctl data restore --lost. The album needs the database, and the cache has no backups.
public sealed class LostUnitsTests : IDisposable
{
    private readonly ScriptedFleet _fleet = BackupFleet.Start();

    public LostUnitsTests()
    {
        string album = _fleet.Write("album.service", $"[Unit]\nAfter=db.service\n{Service("Backup=vault", "album")}");
        _fleet.TypeOnSecond($"deploy {album} {_fleet.Write("cache.service", Service("Sticky=strict", "cache"))}");
    }

    private string[] Installed => [.. _fleet.Vault.Tasks.Where(task => task.Action == DataAction.Install).Select(task => task.Unit)];

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("forget-machine m2", "")]
    [InlineData("list-units", " --force m2")]
    public void The_units_come_back_once_and_in_their_order(string before, string options)
    {
        _fleet.LoseSecond();

        _fleet.Type(before);
        _fleet.Fails($"data restore --lost{options}", "cache.service has no backups");
        _fleet.Fails($"data restore --lost{options}", "cache.service has no backups");
        _fleet.Type("data use --empty cache");

        Assert.Equal(["db.service", "album.service"], Installed);
        Assert.All(_fleet.Vault.Tasks.Where(task => task.Action == DataAction.Download), task => Assert.True(task.Bounds.IsGuarded));
        Says("No unit has its data", _fleet.Type("data restore --lost"));
    }

    [Fact]
    public void No_restart_is_advised_for_a_unit_on_the_lost_machine()
    {
        _fleet.LoseSecond();

        var (_, text) = _fleet.Fleetctl("data restore --lost --force m2");

        Says("does not answer: see 'fleetctl why cache.service'\n", text);
    }

    [Fact]
    public void A_machine_that_may_come_back_must_be_named_and_forced_also_if_it_was_once_forgotten()
    {
        _fleet.LoseSecond();
        _fleet.Type("forget-machine m2");
        _fleet.BringSecondBack();
        var engine = _fleet.Machines.First(machine => machine.Fleetd!.Metrics.Current.LeaderSince > 0).Fleetd!.Registry;
        _fleet.Do(new HostRecorder(engine, _fleet.Store, _fleet.Paths, () => true, _fleet.Time).RecordAsync);
        _fleet.Fails("data restore --lost --force m2", "answers, so its data is not lost");
        _fleet.LoseSecond();

        _fleet.Fails("data restore --lost --force", "fleetctl data restore --lost --force m2");
        _fleet.Fails("data restore --lost m2", "may still run there");

        Assert.Empty(Installed);
    }

    [Fact]
    public void The_advice_for_tied_units_without_backups_works_in_its_order()
    {
        _fleet.Type($"start {_fleet.Write("box.service", Service("Backup=none\nMachineOf=cache.service", "box"))}");
        _fleet.LoseSecond();

        string[] lines = _fleet.Fleetctl("data restore --lost --force m2").Text.Split('\n');
        _fleet.Type([.. lines.SelectMany(line => line.Split("its data: fleetctl ").Skip(1))]);

        _fleet.Until(() => _fleet.Runs.Count(run => run.Machine != "m2") == 4);
    }

    [Fact]
    public void A_unit_without_a_snapshot_is_listed_and_ends_no_other_restore()
    {
        _fleet.LoseSecond();
        _fleet.Vault.Saved.RemoveAll(saved => saved.Unit == "db.service");

        _fleet.Fails("data restore --lost --force m2", "These restores have failed: db.service");

        Assert.Equal(["album.service"], Installed);
    }
}
