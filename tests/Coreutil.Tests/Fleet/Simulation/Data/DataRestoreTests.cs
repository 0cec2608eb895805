using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Recovery;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data-backups.md, "Restore".
public sealed class DataRestoreTests
{
    [Fact]
    public void A_restore_names_the_age_of_its_snapshot_and_the_jobs_since()
    {
        using var fleet = BackupFleet.Start();
        fleet.Start(ScriptedFleet.Text("migrate", "Once=true", "Type=oneshot\n"), "migrate");
        fleet.Vault.Disks[("m2", BackupFleet.Directory)] = 2;
        fleet.Type("data backup db");
        fleet.Fails("data restore db --snapshot 0000000f", "Nothing was stopped");
        fleet.Fails("data restore db --snapshot yesterday", "is not the ID of a snapshot");
        Assert.Empty(fleet.Stops);
        Assert.DoesNotContain("migrate", fleet.Type("data restore db --snapshot latest"), StringComparison.Ordinal);

        Assert.Matches("(?s)made .* ago.*migrate.service counts as done", fleet.Type("data restore db --snapshot 00000001"));
        Assert.Equal(("db/m2/db", 1), (fleet.Running, fleet.Content()));
        fleet.Until(() => fleet.Record().Snapshots[0].Generation > 1, step: 5);
    }

    [Fact]
    public void A_restore_names_the_tied_unit_that_it_has_restored_too()
    {
        using var fleet = BackupFleet.Start();
        fleet.Start(Service("Backup=vault\nMachineOf=db.service", "album"), "album");
        fleet.Type("data backup album");
        fleet.LoseSecond();

        string told = fleet.Type("data restore db --force");
        Says("Restored db.service on m1", told);
        Says("Restored album.service on m1", told);
    }

    [Fact]
    public void The_name_of_an_adopted_unit_does_not_also_mean_its_destroyed_namesake()
    {
        using var fleet = BackupFleet.Start();
        fleet.Type($"deploy --app shop {fleet.Write("shop-db.service", Service("Sticky=true", "former"))}", "destroy --app shop");
        fleet.Type($"deploy --app shop --adopt {fleet.Write("db.service", Service("Backup=vault"))}");

        Says("Restored db.service", fleet.Type("data restore --app shop db.service"));
    }

    [Fact]
    public void Staging_is_filled_from_production_even_before_its_first_start()
    {
        using var fleet = BackupFleet.Start();
        fleet.Type($"submit {fleet.Write("staging.service", Service("Sticky=true", "staging"))}");
        fleet.Fails("data restore staging", "has no Backup=");
        fleet.Type("data restore staging --from db --to m3", "start staging");
        Assert.Equal(("db/m2/db staging/m3/db", 1), (fleet.Running, fleet.Content("staging")));
        Assert.Empty(fleet.Stops);
    }

    [Fact]
    public void The_snapshot_of_another_unit_also_lacks_the_jobs_that_ran_before_it()
    {
        using var fleet = BackupFleet.Start();
        fleet.Start(Service("Sticky=true", "staging"), "staging");
        fleet.Start(ScriptedFleet.Text("migrate", "Once=true", "Type=oneshot\n"), "migrate");
        Says("migrate.service counts as done", fleet.Type("data backup db", "data restore staging --from db"));
    }

    [Fact]
    public void A_silent_machine_needs_force_and_never_serves_its_copy_again()
    {
        using var fleet = BackupFleet.Start();
        fleet.LoseSecond();
        Assert.Equal("", fleet.Running);
        fleet.Fails("data move db m3", "fleetctl data restore --force db.service");
        Says("fleetctl data restore --force db.service", fleet.Why("db"));
        fleet.Fails("data restore db", "may still run there");
        Says("m2 does not answer, so it has not confirmed the stop", fleet.Type("data restore db --force"));
        fleet.BringSecondBack();

        Assert.Equal(["m2", "m1"], fleet.Runs.Select(run => run.Machine));
        Assert.Equal(1, fleet.Content());
        Assert.Empty(fleet.Record().Chores);
    }

    [Fact]
    public void The_setting_fence_stops_no_strict_unit_so_its_restore_needs_force()
    {
        using var fleet = BackupFleet.Start(hasFence: true);
        fleet.Do(() => fleet.Machines[1].Link.Cut());
        fleet.Pass(90);
        fleet.Fails("data restore db --to m3", "may still run there");
        Assert.Equal("db/m2/db", fleet.Running);
    }

    [Fact]
    public void A_machine_with_a_new_disk_gets_its_data_back()
    {
        using var fleet = BackupFleet.Start();
        fleet.LoseSecond();
        fleet.Vault.Disks.Clear();
        fleet.Machines[1].Disk = "second";
        fleet.BringSecondBack();
        fleet.Type("data restore db");
        Assert.Equal(("db/m2/db", 1), (fleet.Running, fleet.Content()));
    }

    [Fact]
    public void No_unit_starts_on_half_a_restore()
    {
        using var fleet = BackupFleet.Start();
        fleet.Vault.Failures[DataAction.Install] = new("input/output error");
        fleet.Fails("data restore db", "may have been set aside");
        fleet.RestartAll();
        Assert.Equal("", fleet.Running);
        Says("restore was interrupted", fleet.Fleetctl("why db").Text);

        fleet.Vault.Failures.Clear();
        fleet.Type("data restore db");
        Assert.Equal("db/m2/db", fleet.Running);
    }

    [Fact]
    public void A_restored_cluster_does_not_repeat_the_restore_that_its_backup_has_seen()
    {
        using var fleet = BackupFleet.Start();
        fleet.Begin("data restore db");
        fleet.UntilStep(DataAction.Download);
        var restored = new RestoredRegistry(fleet.Store, fleet.Paths);
        fleet.Do(cancel => restored.ReadAsync(cancel));
        fleet.Do(cancel => restored.HandOverAsync("m1", cancel));
        fleet.Pass(60);
        Assert.Empty(fleet.Stops);
    }

    [Fact]
    public void A_renamed_unit_reaches_the_snapshots_of_its_old_name()
    {
        using var fleet = BackupFleet.Start();
        string file = fleet.Write("db.service", Service("Backup=vault"));
        string deploy = $"deploy --app shop --adopt --prune {Path.GetDirectoryName(file)}";
        fleet.Type(deploy);
        File.Move(file, file.Replace("db.service", "store.service", StringComparison.Ordinal));
        fleet.Vault.Disks[("m2", BackupFleet.Directory)] = 2;

        fleet.Type(deploy, "data restore --app shop store --from db");
        Assert.Equal(1, fleet.Vault.Disks[("m2", BackupFleet.Directory)]);
    }

    [Theory]
    [InlineData("m2")]
    [InlineData("m3")]
    public void A_tied_database_keeps_its_last_writes_while_its_machine_answers(string target)
    {
        using var fleet = BackupFleet.Start();
        fleet.Start(Service("Backup=vault\nMachineOf=db.service", "album"), "album");
        fleet.Type("data backup album");
        fleet.Vault.Disks[("m2", BackupFleet.Directory)] = 7;
        fleet.Vault.Disks[("m2", "/var/lib/album")] = 7;

        fleet.Type($"data restore db --to {target}");

        Assert.Equal((1, 7, target), (fleet.Content(), fleet.Content("album"), fleet.PlaceOf("album")));
    }
}
