using Coreutil.Fleet.Jobs.Backups;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// fleetctl(1): the arguments and the waits of the commands for data.
public sealed class DataCommandTests : IDisposable
{
    private readonly ScriptedFleet _fleet = BackupFleet.Start();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void A_surplus_or_ambiguous_word_is_refused()
    {
        _fleet.Start(Service("Backup=vault", "shard-%i"), "shard@1", "shard@2");

        _fleet.Fails("data restore db m3", "Usage:");
        _fleet.Fails("data forget db m1 m2", "at most one machine");
        _fleet.Fails("data restore shard@*", "means several units");
        _fleet.Fails("data list unknown", "no data of 'unknown'");
        Says("db.service", _fleet.Type("data list state:db"));
    }

    [Fact]
    public void A_second_backup_waits_for_the_first_and_makes_its_own_snapshot()
    {
        _fleet.Begin("data backup db");
        _fleet.UntilStep(DataAction.Backup);

        Assert.Matches("(?s)snapshot 00000003.*Waiting for the end of 'fleetctl data backup db.service'", _fleet.Type("data backup db"));
    }

    [Fact]
    public void A_deployment_does_not_wait_for_the_slow_first_backup_of_an_instance()
    {
        _fleet.Vault.Pause = TimeSpan.FromHours(1);

        string told = _fleet.Type($"deploy {_fleet.Write("shard@.service", Service("Backup=vault\nInstances=1", "shard-%i"))}");

        Says("The first backup of shard@1.service is not done yet", told);
    }

    [Fact]
    public void A_drain_moves_a_group_once()
    {
        _fleet.Start(Service("Sticky=true\nMachineOf=db.service"), "agent");

        string[] lines = _fleet.Type("drain --with-data --dry-run m2").Split('\n');

        Assert.Single(lines, line => line.Contains("with the data", StringComparison.Ordinal));
    }

    [Fact]
    public void A_choice_fails_if_the_unit_does_not_start_on_that_copy()
    {
        _fleet.Machines[2].Host.Poison = "/bin/db";

        _fleet.Fails("data use --force db m3", "No file was deleted");
    }

    [Fact]
    public void A_verification_reads_the_snapshot_that_is_named() => _fleet.Fails("data verify db --snapshot 0000000f", "no such snapshot");

    [Fact]
    public void A_restore_names_the_earlier_files_and_the_list_repeats_the_warning_of_a_backup()
    {
        _fleet.Vault.Failures[DataAction.Install] = new() { SetAside = ["/old"] };
        _fleet.Vault.Failures[DataAction.Backup] = new() { Snapshot = _fleet.Record().Snapshots[0], Warnings = ["it is local"] };

        Says("Set the earlier files aside in /old on m2", _fleet.Type("data restore db"));
        Says("WARNING: db.service: it is local", _fleet.Type("data backup db", "data list"));
    }

    [Fact]
    public void A_list_for_scripts_has_no_second_table()
    {
        string[] flags = ["--no-legend", "--fields data", "-o json"];

        Assert.All(flags, flag => Assert.DoesNotMatch("00000001", _fleet.Type($"data list {flag}")));
    }

    [Fact]
    public void An_application_has_the_data_that_it_shares_but_not_the_units_of_others()
    {
        _fleet.Type($"deploy --app shop {_fleet.Write("web.service", Service("Sticky=true", "web"))}");
        _fleet.Start(Service("", "web"), "reader");

        Says("state:web", _fleet.Type("data list --app shop web"));
        _fleet.Fails("data restore --app shop db", "no data of 'db'");
        _fleet.Fails("data forget --app shop reader", "no data of 'reader'");
    }

    [Fact]
    public void The_dry_run_of_a_drain_moves_nothing_and_minds_only_sticky_services()
    {
        _fleet.StartOn("m2", ScriptedFleet.Text("web"), "web");
        _fleet.StartOn("m2", Dump("Sticky=true\nOnce=true", "dumps"), "dump");

        Says("Would move db.service", _fleet.Type("unload dump", "drain --with-data --dry-run m2"));
        Assert.Equal("m2", _fleet.PlaceOf("db"));

        _fleet.StartOn("m2", ScriptedFleet.Text("kept", "Sticky=true"), "kept");
        _fleet.Fails("drain --with-data m2", "kept.service keeps no data");
        Assert.Equal("m2", _fleet.PlaceOf("db"));
    }

    [Fact]
    public void A_choice_minds_neither_the_timer_of_its_unit_nor_the_data_that_another_unit_lacks()
    {
        _fleet.Type($"submit {_fleet.Write("db.timer", "[Timer]\nOnCalendar=2040-01-01\n")}");
        _fleet.Start(Service("Sticky=true", "other"), "other");
        _fleet.Type("drain m1", "unload other", "start other");

        Assert.DoesNotMatch("other", _fleet.Type("data use db.* m2"));
    }
}
