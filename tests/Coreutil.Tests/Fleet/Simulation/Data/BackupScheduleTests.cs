using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry.Data;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data-backups.md, "Backup".
public sealed class BackupScheduleTests
{
    [Fact]
    public void Backups_follow_the_calendar_and_write_nothing_in_between()
    {
        using var fleet = BackupFleet.Start("BackupCalendar=*:0/5");
        fleet.Until(() => fleet.Record().Snapshots.Length == 2, step: 5);
        int revision = fleet.Record().Revision;
        fleet.Pass(200);
        Assert.Equal(revision, fleet.Record().Revision);
        fleet.Pass(120);

        Assert.Equal(3, fleet.Vault.Saved.Count);
        Assert.Empty(fleet.Stops);
        Assert.Matches(@"SNAPSHOT.*\ndb.service\s+00000003.*\ndb.service: last backup .*, no proof yet\n$", fleet.Type("data list"));
        Says("00000001", fleet.Type("data list db"));
        Says("""[{"unit":"db.service","snapshot":"00000003",""", fleet.Type("data list --snapshots -o json"));
        Says("matches its manifest", fleet.Type("data verify db --snapshot 00000002"));
    }

    [Fact]
    public void Backups_go_on_after_a_date_that_was_ahead()
    {
        using var fleet = BackupFleet.Start("BackupCalendar=*:0/5");
        var record = fleet.Record();
        var ahead = fleet.Now.AddYears(1);
        var wrong = record with { LastSuccess = ahead, LastRun = ahead, Proof = new() { Passed = ahead } };
        fleet.Do(cancel => fleet.User.ChangeBackupAsync(wrong, cancel));

        fleet.Pass(90);

        Assert.True(fleet.Vault.Saved.Count > 1);
        Assert.InRange(fleet.Record().LastSuccess!.Value, fleet.Now.AddSeconds(-90), fleet.Now);
        Assert.Null(fleet.Record().Proof.Passed);
        Assert.Equal(TimeSpan.FromMinutes(10), fleet.Vault.Tasks.Last(task => task.Action == DataAction.Backup).LongestGap);
    }

    [Fact]
    public void An_empty_directory_is_a_failure_only_after_the_first_snapshot()
    {
        using var fleet = BackupFleet.Start();
        fleet.Vault.Failures[DataAction.Backup] = new("it is empty") { Fault = DataFault.NoFiles };
        string told = fleet.Type($"deploy {fleet.Write("album.service", Service("Backup=vault", "album"))}");
        Says("Note: album.service has no files to back up yet", told);
        Assert.DoesNotContain("failed", told, StringComparison.Ordinal);

        fleet.Fails("data backup db", "it is empty");
        Says("db.service: its last backup has failed: on m2: it is empty", fleet.Type("data list"));
    }

    [Fact]
    public void A_failed_backup_is_reported_and_repeated_and_blocks_no_release()
    {
        using var fleet = BackupFleet.Start();
        fleet.Vault.Failures[DataAction.Backup] = fleet.Vault.Failures[DataAction.Probe] = new("the store is away");
        fleet.Fails("data backup db", "on m2: the store is away");
        Says("has failed its backup", fleet.Fleetctl("status").Text);
        Says("the store is away", fleet.Type($"deploy {fleet.Write("db.service", Service("Backup=vault\nMemory=1M"))}"));
        fleet.Pass(240);
        Assert.Equal(3, fleet.Record().Failures);
        Assert.Equal(["FleetBackupFailed"], AlertsOf(fleet));

        fleet.Vault.Failures.Clear();
        fleet.Until(() => fleet.Record().Error is null, step: 5);
        Assert.Empty(AlertsOf(fleet));
        Assert.Equal("db/m2/db", fleet.Running);
    }

    [Fact]
    public void A_backup_is_overdue_two_hours_after_its_time_and_that_of_a_unit_without_files_after_a_day()
    {
        using var fleet = BackupFleet.Start("BackupCalendar=hourly");
        var job = fleet.Registry.Jobs["db.service"];
        Assert.Empty(AlertsOf(fleet, laterHours: 1.9));
        Assert.Equal(["FleetBackupOverdue"], AlertsOf(fleet, laterHours: 3.1));

        var empty = new BackupRecord(job.Name) { OwedSince = fleet.Now, Error = "empty", Fault = DataFault.NoFiles };
        Assert.Null(BackupTimes.FindFailure(job, empty) ?? BackupTimes.FindDelay(job, empty, fleet.Now.AddHours(23)));
        Assert.NotNull(BackupTimes.FindDelay(job, empty, fleet.Now.AddHours(25)));
        Assert.NotNull(BackupTimes.FindFailure(job, empty with { Snapshots = fleet.Record().Snapshots }));
    }

    [Fact]
    public void A_paused_unit_keeps_its_health_and_stops_only_after_the_thaw()
    {
        using var fleet = BackupFleet.Start("Check=http://:8080/health");
        fleet.Vault.Pause = TimeSpan.FromSeconds(40);
        fleet.Begin("data backup db");
        fleet.UntilStep(DataAction.Backup);
        fleet.Pass(3);
        fleet.Machines[1].Host.Sick = "db";
        fleet.Pass(20);
        Assert.Null(fleet.Registry.StatesOf("db.service").Single().Trouble);

        fleet.Type("stop --no-block db");
        fleet.Pass(5);
        Assert.Empty(fleet.Stops);
        fleet.Until(() => fleet.Running.Length == 0);
    }

    [Fact]
    public void A_running_job_on_the_data_ends_first()
    {
        using var fleet = BackupFleet.Start();
        fleet.Start(ScriptedFleet.Text("long", "Once=true", "Type=oneshot\nStateDirectory=db\n"), "dump");
        Says("dump.service has not finished", fleet.Type("data backup db"));
        Assert.Equal("db/m2/db", fleet.Running);
    }

    [Fact]
    public void A_deployment_tries_restic_and_the_store_before_it_stops_the_unit()
    {
        using var fleet = new ScriptedFleet();
        fleet.StartOn("m2", Service("Sticky=true"), "db");
        string deploy = $"deploy {fleet.Write("db.service", Service("Backup=vault"))}";
        fleet.Fails(deploy, "the secret vault is not set");
        fleet.Type($"secret set vault {fleet.Write("vault.env", "RESTIC_REPOSITORY=/vault\nRESTIC_PASSWORD=wrong")}");
        fleet.Machines[1].HasRestic = false;
        fleet.Pass(20);
        fleet.Fails(deploy, "m2 cannot take db.service: it lacks restic");

        (fleet.Machines[1].HasRestic, fleet.Machines[2].HasRestic) = (true, false);
        fleet.Pass(20);
        fleet.Vault.Failures[DataAction.Probe] = new("wrong password");
        fleet.Fails(deploy, "wrong password");
        Assert.Empty(fleet.Stops);

        fleet.Vault.Failures.Clear();
        Says("m3 cannot take db.service: it lacks restic", fleet.Type(deploy));
        fleet.Fails("secret rm vault", "db.service uses");
        fleet.Fails("data move db m3", "it lacks restic");
    }

    [Fact]
    public void Only_one_machine_creates_a_repository_although_the_place_of_the_unit_changes()
    {
        using var fleet = new ScriptedFleet();
        fleet.Type($"secret set vault {fleet.Write("vault.env", BackupFleet.Secret)}");
        fleet.Begin($"deploy {fleet.Write("db.service", Service("Backup=vault"))}");
        fleet.Until(() => fleet.Registry.Preparations.Any(order => order.Task is not null), step: 0.05);
        fleet.Start(ScriptedFleet.Text("web", "MachineID=m1\nConflicts=db.service"), "web");
        fleet.Until(() => fleet.Vault.Saved.Count > 0);

        Assert.Equal("m2", fleet.PlaceOf("db"));
        Assert.Equal(["m1"], fleet.Vault.Probes);
    }

    [Fact]
    public void A_new_value_of_the_secret_is_checked_and_gets_one_backup_soon()
    {
        using var fleet = BackupFleet.Start();
        fleet.Fails($"secret set vault {fleet.Write("vault.env", $"export {BackupFleet.Secret}")}", "line 1 of the secret vault");
        fleet.Type($"secret set vault {fleet.Write("vault.env", $"{BackupFleet.Secret}\nLOGIN=new")}");
        fleet.Pass(200);
        Assert.Equal(2, fleet.Vault.Saved.Count);
        Assert.Empty(fleet.Stops);
    }

    [Fact]
    public void A_failure_is_no_longer_reported_when_the_unit_has_no_backups_any_more()
    {
        using var fleet = BackupFleet.Start();
        fleet.Vault.Failures[DataAction.Backup] = new("the store is away");
        fleet.Fails("data backup db", "the store is away");
        Says("the store is away", fleet.Type("data list"));
        string list = fleet.Type($"deploy {fleet.Write("db.service", Service("Backup=none"))}", "data list");
        Assert.DoesNotContain("WARNING", list, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("run")]
    [InlineData("run --command /bin/long")]
    public void A_run_is_as_strict_as_its_unit_and_has_no_backups(string command)
    {
        using var fleet = new ScriptedFleet();
        string text = ScriptedFleet.ContainerText("long", "data", "Backup=vault\nBackupKeep=2d");
        var (exit, screen) = fleet.Begin($"{command} {fleet.Write("box.container", text)}");
        fleet.Until(() => exit.IsCompleted || fleet.Runs.Count > 0);

        Assert.False(exit.IsCompleted, screen.Error);
        Assert.True(Assert.Single(fleet.Registry.Jobs.Values) is { Requirements.IsStrict: true, Application.Backup: null });
    }

    [Fact]
    public void Settings_that_cannot_work_are_refused()
    {
        using var fleet = BackupFleet.Start();
        fleet.Do(cancel => fleet.Store.SetAsync(fleet.Paths.ClusterBackup, "keys", new(), cancel));
        fleet.Fails($"secret set keys {fleet.Write("keys.env", "A=b")}", "could not use this value");
        fleet.Type($"secret set keys {fleet.Write("keys.env", BackupFleet.Secret)}");
        fleet.Fails("secret rm keys", "the backup of the cluster uses");
        Refuses(Service("Backup=keys", "other"), "opens the backup of the cluster");
        Refuses(Service("Backup=vault\nMachineOf=db.service", "db/inner"), "both have Backup=");
        Refuses(ScriptedFleet.Text("db", "Backup=vault"), "Backup= needs data");
        Refuses(Service("Backup=vault\nSticky=false", "other"), "Sticky=false");
        Refuses(Service("Backup=vault", "other-%H"), "without variables");
        Refuses(Service("Backup=vault", "other\nWatchdogSec=5"), "WatchdogSec=");
        Refuses(Service("Backup=vault\nBackupCalendar=often", "other"), "OnCalendar=");

        void Refuses(string text, string error) => fleet.Fails($"deploy {fleet.Write("other.service", text)}", error);
    }

    [Fact]
    public void The_record_outlives_its_unit_until_the_data_is_forgotten()
    {
        using var fleet = BackupFleet.Start();
        Says("00000001", fleet.Type("destroy db", "data list"));
        fleet.Type("data forget db");
        fleet.Until(() => fleet.Registry.Backups.IsEmpty);
    }

    internal static string[] AlertsOf(ScriptedFleet fleet, double laterHours = 0)
    {
        var facts = new AlertFacts(fleet.Registry, new ClusterOverview([], [], []), fleet.Now.AddHours(laterHours), new(), Known: []);
        var own = AlertRules.Find(facts).Where(fault => fault.Alert.Subject == "db.service");
        return [.. own.Select(fault => fault.Alert.Name)];
    }
}
