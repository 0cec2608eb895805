using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Registry.Data;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data-backups.md: no protection ends or fails in silence.
public sealed class ProtectionTests
{
    [Theory]
    [SlowTest]
    [InlineData("Sticky=false", "Backup=vault", "is no longer backed up")]
    [InlineData("Backup=none", "Backup=vault", "is no longer backed up")]
    [InlineData("Backup=vault", "Backup=vault\nBackupKeep=infinity", "BackupKeep=30d, instead of infinity")]
    [InlineData("Backup=vault", "Backup=vault\nBackupCalendar=hourly", "is backed up less often")]
    [InlineData("Backup=vault\nBackupPause=no", "Backup=vault", "would be torn")]
    public void A_deployment_and_a_rollback_name_what_they_weaken(string weak, string strong, string warning)
    {
        using var fleet = BackupFleet.Start("BackupKeep=infinity\nBackupCalendar=hourly");

        Says(warning, Deploy(fleet, weak));
        Assert.DoesNotMatch("Note: db.service", Deploy(fleet, strong));
        Says(warning, fleet.Type("rollback"));
    }

    [Theory]
    [InlineData("deploy")]
    [InlineData("start --replace")]
    public void A_file_that_loses_its_backup_is_refused_until_it_says_so(string command)
    {
        using var fleet = BackupFleet.Start();

        fleet.Fails($"{command} {fleet.Write("db.service", Service("Sticky=true"))}", "keep that line, or write Backup=none");

        fleet.Type($"{command} {fleet.Write("db.service", Service("Backup=none"))}");
        Assert.True(fleet.Registry.Jobs["db.service"].Application.DeclinesBackup);
    }

    [Theory]
    [InlineData("none", null)]
    [InlineData("vault", "Backup= does not cover")]
    public void A_unit_that_keeps_the_volumes_of_its_image_can_decline_backups(string secret, string? refusal)
    {
        using var fleet = BackupFleet.Start();
        string file = fleet.Write("web.container", ScriptedFleet.ContainerText("web", "files", $"Backup={secret}\nImageVolumes=keep"));

        var (exit, text) = fleet.Fleetctl($"deploy --dry-run {file}");

        Assert.True(refusal is null ? exit == 0 : text.Contains(refusal, StringComparison.Ordinal), text);
    }

    [Fact]
    public void Ended_backups_stay_a_warning_until_the_file_confirms_it_and_can_still_be_restored()
    {
        using var fleet = BackupFleet.Start();
        fleet.Type("destroy db");
        Deploy(fleet, "");
        Deploy(fleet, "Backup=vault");
        fleet.Type("rollback");
        Says("is no longer backed up", fleet.Why("db"));

        Assert.DoesNotMatch("backup", Deploy(fleet, "Backup=none\nBackupKeep=2d"));

        Assert.DoesNotMatch("backed up|secret", fleet.Why("db"));
        Assert.True(fleet.Registry.Jobs["db.service"].Requirements.IsStrict);
        fleet.Fails("data backup db", "has Backup=none");
        Says("Restored db.service", fleet.Type("data restore db"));
    }

    [Fact]
    public void A_backup_that_leaves_data_out_saves_the_rest_and_fails_until_the_file_accepts_that()
    {
        const string Lines = "BackupCalendar=yearly\n[Service]\nReadWritePaths=/srv/up";
        using var fleet = BackupFleet.Start(Lines);
        fleet.Vault.FilledPaths.Add("/srv/up");

        var (exit, text) = fleet.Fleetctl("data backup db");
        fleet.Pass(200);

        Assert.Equal(1, exit);
        Assert.Matches("(?s)Saved .*Error.*it lacks /srv/up", text);
        Assert.Equal((2, fleet.Vault.Saved[^1].Snapshot), (fleet.Vault.Saved.Count, fleet.Record().LastSnapshot));
        Assert.Equal(["FleetBackupFailed"], BackupScheduleTests.AlertsOf(fleet));

        Deploy(fleet, $"Backup=vault\nBackupOmit=/srv/up/\n{Lines}");
        fleet.Until(() => fleet.Record().Error is null);
        Assert.Empty(BackupScheduleTests.AlertsOf(fleet));
    }

    [Fact]
    public void A_forced_move_goes_on_without_the_data_that_its_snapshot_lacks()
    {
        using var fleet = BackupFleet.Start("[Service]\nReadWritePaths=/srv/up");
        fleet.Vault.FilledPaths.Add("/srv/up");

        Says("Moved db.service", fleet.Type("data move --force db m3"));
    }

    [Fact]
    public void A_secret_may_have_the_name_none()
    {
        using var fleet = new ScriptedFleet();
        fleet.Type($"secret set none {fleet.Write("none.env", BackupFleet.Secret)}");

        Deploy(fleet, "Backup=none");

        Assert.Single(fleet.Vault.Saved);
    }

    [Fact]
    public void A_failed_check_outlasts_backups_and_ends_with_a_proof()
    {
        using var fleet = BackupFleet.Start();
        fleet.Vault.Failures[DataAction.Verify] = new("a pack is lost") { Check = new("a pack is lost", IsDamaged: true) };
        fleet.Pass(31 * 60);
        fleet.Vault.Failures.Clear();

        Says("its last check has failed: a pack is lost", fleet.Type("data backup db", "data list"));
        Says("has failed the check of its backups", fleet.Why("db"));
        Assert.True(fleet.Vault.Tasks[^1].IsStoreDamaged);
        Assert.Equal(["FleetBackupCheckFailed"], BackupScheduleTests.AlertsOf(fleet));

        Assert.Matches("last backup .*, last proof [^\n]*\n$", fleet.Type("data verify db", "data list"));
        Assert.Empty(BackupScheduleTests.AlertsOf(fleet));
        Assert.Equal(fleet.Vault.Saved[^1].Snapshot, fleet.Vault.Tasks[^1].LastSnapshot);
        Assert.Equal(fleet.Record().Proof.Passed!.Value.AddDays(7), BackupTimes.FindNextProof(fleet.Record()));
    }

    [Fact]
    public void A_copy_over_its_limit_waits_for_the_calendar_or_for_a_new_limit()
    {
        using var fleet = BackupFleet.Start("BackupCalendar=yearly");
        fleet.Vault.Failures[DataAction.Backup] = new("too long") { Fault = DataFault.NoCopy, ExceedsPause = true };
        fleet.Fails("data backup db", "too long");
        fleet.Vault.Failures.Clear();

        fleet.Pass(200);
        Assert.Single(fleet.Vault.Saved);

        Deploy(fleet, "Backup=vault\nBackupCalendar=yearly\nBackupPause=2min");
        fleet.Until(() => fleet.Vault.Saved.Count == 2);
    }

    [Fact]
    public void Data_keeps_its_identity_through_a_rename_a_move_and_the_way_back()
    {
        using var fleet = BackupFleet.Start();
        fleet.Type("destroy db", $"deploy {fleet.Write("pg.service", Service("Backup=vault"))}", "data move pg m3", "destroy pg");

        Deploy(fleet, "Backup=vault");
        fleet.Until(() => fleet.Vault.Saved[^1].Unit == "db.service");

        Assert.NotNull(Assert.Single(fleet.Vault.Saved.Select(saved => saved.Snapshot.DataId).Distinct()));
        Assert.Equal(["pg.service"], fleet.Vault.Tasks[^1].FormerUnits);
    }

    [Theory]
    [InlineData("", true)]
    [InlineData(" --force", false)]
    public void Only_force_frees_a_move_from_the_bounds_of_the_data(string option, bool isGuarded)
    {
        using var fleet = BackupFleet.Start("[Service]\nReadWritePaths=-/srv/%p/ \"/a b\"");

        fleet.Type($"data move db m3{option}");

        var bounds = fleet.Vault.Tasks.FindLast(task => task.Action == DataAction.Backup)!.Bounds;
        Assert.Equal((isGuarded, true), (bounds.IsGuarded, bounds.NewData.Length == 1));
        Assert.Equal(["/srv/db", "/a b"], bounds.WritablePaths);
    }

    [Fact]
    public void A_restore_in_place_reads_before_it_stops_and_never_leaves_the_unit_running_empty()
    {
        using var fleet = BackupFleet.Start();
        fleet.Vault.Failures[DataAction.Check] = fleet.Vault.Failures[DataAction.Download] = new("unreadable");
        fleet.Fails("data restore db --in-place", "Nothing was stopped");
        fleet.Vault.Failures.Remove(DataAction.Check);
        fleet.Fails("data restore db --in-place", "waits until you run the restore again");
        fleet.Pass(20);
        Assert.Single(fleet.Runs);

        fleet.Vault.Failures.Clear();
        fleet.Type("data restore db --in-place");

        Assert.Equal(2, fleet.Runs.Count);
    }

    [Fact]
    public void Single_files_stop_nothing_and_wrong_options_are_named()
    {
        using var fleet = BackupFleet.Start();

        fleet.Fails("data restore db --into /root", "--path and --into go together");
        fleet.Fails("data restore db --path a --into here", "absolute path");
        fleet.Fails("data restore db --in-place --to m3", "leave it out");
        fleet.Fails("data restore --lost --from db", "is for one unit");
        fleet.Fails("data backup db --forget-damaged", "needs --repair");

        Says("into /root on m3", fleet.Type("data restore db --path a --into /root --to m3"));
        Assert.Empty(fleet.Stops);
    }

    private static string Deploy(ScriptedFleet fleet, string demands) =>
        fleet.Type($"deploy {fleet.Write("db.service", Service(demands))}");
}
