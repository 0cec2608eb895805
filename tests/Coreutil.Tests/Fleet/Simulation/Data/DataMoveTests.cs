using Coreutil.Fleet.Data.Runs;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data-backups.md, "Move".
public sealed class DataMoveTests : IDisposable
{
    private readonly ScriptedFleet _fleet = BackupFleet.Start();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void Units_that_share_the_data_or_are_tied_to_it_move_together()
    {
        _fleet.Start(Service(""), "reader");
        _fleet.Start(Service("Backup=vault\nMachineOf=db.service", "cache"), "cache");
        _fleet.StartOn("m2", ScriptedFleet.Text("web", settings: "[Unit]\nRequires=db.service\n"), "web");
        (_fleet.Vault.Disks[("m2", "/var/lib/db")], _fleet.Vault.Disks[("m2", "/var/lib/cache")]) = (7, 8);

        Says("The older copy stays on m2", _fleet.Type("data move db m3"));

        Assert.Equal("cache/m3/db db/m3/db reader/m3/db web/m3/web", _fleet.Running);
        Assert.Equal((7, 8), (_fleet.Content(), _fleet.Content("cache")));
        Assert.Equal("state:cache/m3/current state:cache/m2/older state:db/m3/current state:db/m2/older", _fleet.Copies());
        Says("already", _fleet.Type("data move db m3"));
        _fleet.Type("data move cache m2");
        Assert.Equal("cache/m2/db db/m2/db reader/m2/db web/m2/web", _fleet.Running);
    }

    [Fact]
    public void A_move_that_cannot_work_is_refused_before_any_stop()
    {
        _fleet.Vault.Failures[DataAction.Check] = new("no such repository");
        _fleet.Fails("data move db m3", "on m3: no such repository");
        _fleet.Type("drain m1");
        _fleet.Fails("data move db m1", "the machine is drained");
        _fleet.Fails("drain --with-data m2 m3", "(m1: the machine is drained)");
        _fleet.StartOn("m3", Service("Sticky=strict\nMachineID=m3", "plain"), "plain");
        _fleet.Fails("data move plain m1", "plain.service has no Backup=");
        _fleet.Start(Service("Sticky=true\nMachineOf=db.service", "tied"), "tied");
        _fleet.Fails("data move db m3", "tied.service is tied to db.service, and has no Backup=");
        _fleet.Fails("drain --with-data m2", "has no Backup=");
        Assert.Empty(_fleet.Stops);
    }

    [Fact]
    public void An_instance_never_moves_onto_the_data_of_its_sibling()
    {
        _fleet.StartOn("m1", Service("Backup=vault", "shard"), "shard@1");
        _fleet.StartOn("m3", Service("Backup=vault", "shard"), "shard@2");
        _fleet.Fails("data move shard@1 m3", "is the data of another unit");
        _fleet.Type("data move shard@1 m2");
        Assert.Equal("db/m2/db shard@1/m2/db shard@2/m3/db", _fleet.Running);
    }

    [Theory]
    [InlineData(DataAction.FinalBackup)]
    [InlineData(DataAction.Download)]
    [InlineData(DataAction.Install)]
    public void After_a_failure_the_unit_starts_where_it_was_and_the_same_command_works(DataAction action)
    {
        _fleet.Vault.Failures[action] = new("the disk is full");
        _fleet.Fails("data move db m3", "keep the copy that they had");
        _fleet.Pass(15);
        Assert.Equal(("db/m2/db", "state:db/m2/current", false), (_fleet.Running, _fleet.Copies(), _fleet.Vault.HasDownloads));

        _fleet.Vault.Failures.Clear();
        _fleet.Type("data move db m3");
        Assert.Equal("db/m3/db", _fleet.Running);
    }

    [Fact]
    public void A_unit_that_fails_on_its_new_copy_does_not_go_back()
    {
        _fleet.Machines[2].Host.Poison = "/bin/db";
        _fleet.Fails("data move db m3", "is the current one, and stays so");
        _fleet.Pass(60);
        Assert.Equal("m3", _fleet.PlaceOf("db"));
    }

    [Fact]
    public void Data_leaves_a_disk_without_room_for_a_copy()
    {
        _fleet.Vault.Failures[DataAction.Backup] = new("no room") { Fault = DataFault.NoCopy };
        _fleet.Vault.Disks[("m2", BackupFleet.Directory)] = 5;
        Says("the move takes longer", _fleet.Type("data move db m3"));
        Assert.Equal(5, _fleet.Content());
    }

    [Fact]
    public void A_unit_that_comes_during_the_move_starts_only_on_the_new_copy()
    {
        _fleet.Begin("data move db m3");
        _fleet.UntilStep(DataAction.FinalBackup);
        Says("is under way", _fleet.Why("db"));
        _fleet.Start(Service(""), "reader");
        _fleet.Pass(20);
        Assert.Equal("m3", Assert.Single(_fleet.Runs, run => run.Unit == "reader.service").Machine);
    }

    [Fact]
    public void The_same_command_joins_the_move_and_an_abort_ends_it()
    {
        var first = _fleet.Begin("data move db m3");
        _fleet.UntilStep(DataAction.Check);
        var second = _fleet.Begin("data move db m3");
        _fleet.UntilStep(DataAction.Download);
        _fleet.Type("data abort db");
        _fleet.Pass(15);

        Assert.All([first.Screen, second.Screen], screen => Says("a user aborted it", screen.Error));
        Assert.Equal("db/m2/db", _fleet.Running);
        _fleet.Fails("data abort db", "is under way");
    }

    [Fact]
    public void A_drain_with_data_also_moves_that_of_an_unloaded_unit()
    {
        _fleet.StartOn("m2", Service("Backup=vault", "idle"), "idle");
        Says("Would move db.service with the data to m3", _fleet.Type("unload idle", "drain --with-data --dry-run m1 m2"));
        Assert.DoesNotContain("stays:", _fleet.Type("drain --with-data m1 m2"), StringComparison.Ordinal);
        _fleet.Type("start idle");
        Assert.Equal("db/m3/db idle/m3/db", _fleet.Running);
    }

    [Fact]
    public void The_choice_of_a_superseded_copy_is_refused_before_any_stop()
    {
        _fleet.Start(Service(""), "reader");
        _fleet.Type("data move db m3");
        _fleet.Stops.Clear();
        _fleet.Fails("data use --no-block db m2", "superseded the copy on m2");
        _fleet.Fails("data use --no-block reader m2", "fleetctl data move db.service MACHINE");
        _fleet.Pass(30);
        Assert.Empty(_fleet.Stops);

        _fleet.Type("data move db m2", "data use --force --no-block db m3", "data use db m2");
        _fleet.Until(() => _fleet.Running == "db/m2/db reader/m2/db");
    }

    [Fact]
    public void A_superseded_copy_starts_only_when_a_user_accepts_it()
    {
        _fleet.Type("data move db m3", "data use --force --no-block db m2");
        _fleet.Pass(30);
        Assert.Equal("", _fleet.Running);
        _fleet.Fails("data backup db", "superseded: choose the later copy with 'fleetctl data use db.service MACHINE'");
        _fleet.Type("data backup --force db");
        _fleet.Until(() => _fleet.Running == "db/m2/db");
    }

    [Fact]
    public void A_move_fails_if_the_unit_gets_another_directory_or_is_gone()
    {
        _fleet.Begin("data move db m3");
        _fleet.UntilStep(DataAction.Check);
        var (state, record) = (ClusterState.Of(_fleet.Registry), _fleet.Record());
        var wider = state.Jobs["db.service"].With(new StoredUnit("00", Service("Backup=vault", "db wal")));

        Assert.Null(FindError(state));
        Assert.Matches("has changed meanwhile", FindError(state with { Jobs = state.Jobs.SetItem(wider.Name, wider) }));
        Assert.Matches("has changed meanwhile", FindError(state with { Jobs = state.Jobs.Clear() }));

        string? FindError(ClusterState changed) => (new DataStages(record.Run!, changed).Judge(record) as DataVerdict.End)?.Result.Error;
    }

    [Fact]
    public void A_command_reports_its_own_run_although_the_next_one_has_begun()
    {
        var (exit, screen) = _fleet.Begin("data move db m3");
        _fleet.UntilStep(DataAction.Check);
        var record = _fleet.Record();
        var next = record.Run! with { Request = record.Run!.Request with { Id = "next" } };

        _fleet.Do(cancel => _fleet.User.ChangeBackupAsync(record.End("its own failure") with { Run = next }, cancel));
        _fleet.Until(() => exit.IsCompleted);

        Says("its own failure", screen.Error);
    }

    [Fact]
    public void A_drain_does_not_settle_for_a_move_onto_one_of_its_own_machines()
    {
        _fleet.Begin("drain --with-data m2");
        _fleet.UntilStep(DataAction.Check);

        _fleet.Type("drain --with-data m1 m2");

        Assert.Equal("db/m3/db", _fleet.Running);
    }
}
