using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Admission;

// docs/reference/admission.md: data gets no second writer, and is not left behind unnoticed.
public sealed class DataWriterRulesTests
{
    private const string Shares = "shares StateDirectory=db";

    private readonly SketchedCluster _cluster = new();

    [Theory]
    [InlineData(ProposalKind.Command, Ruling.Refused)]
    [InlineData(ProposalKind.SingleUnit, Ruling.Noted)]
    public void A_single_request_may_add_a_writer_because_it_hides_the_rest_of_its_command_line(ProposalKind kind, Ruling expected)
    {
        _cluster.Run("db", Database());

        Assert.Equal(expected, _cluster.Judge(kind, Unit("second", Database())).About(Shares));
    }

    [Theory]
    [InlineData(ProposalKind.Command, "/var/lib/db/all", Ruling.Refused)]
    [InlineData(ProposalKind.Command, "/var/lib/db/%n", Ruling.Noted)]
    [InlineData(ProposalKind.FilesOnly, "/var/lib/db/all", Ruling.Refused)]
    [InlineData(ProposalKind.Command, "${STATE_DIRECTORY}/%I", Ruling.Noted)]
    [InlineData(ProposalKind.Command, "/%i/db/all", Ruling.Refused)]
    public void Instances_on_one_directory_need_paths_of_their_own(ProposalKind kind, string path, Ruling expected)
    {
        string text = Database($"Sticky=strict\n[Service]\nEnvironment=DATA={path}");

        Assert.Equal(expected, _cluster.Judge(kind, Unit("db@1", text), Unit("db@2", text)).About(Shares));
    }

    [Theory]
    [InlineData("a-pg.service", Ruling.Noted)]
    [InlineData("a-web.service", Ruling.Refused)]
    [InlineData(null, Ruling.Refused)]
    public void A_destroyed_unit_returns_only_beside_a_writer_with_which_it_has_shared(string? sharer, Ruling expected)
    {
        _cluster.Run("a-pg", Database(), app: "a");
        _cluster.RecordUse("state:db", "a-db@1", "a", sharer);

        Assert.Equal(expected, Start(Unit("a-db@1", Database(), "a")).About(Shares));
    }

    [Theory]
    [InlineData("pg", "m1", "", Ruling.Refused)]
    [InlineData("pg", "m2", "", Ruling.Refused)]
    [InlineData("db@2", "m1", "", Ruling.Refused)]
    [InlineData("db@2", "m2", "Conflicts=db@*", Ruling.Accepted)]
    [InlineData("pg", "m1", "MachineOf=db@1.service", Ruling.Accepted)]
    public void A_stopped_unit_does_not_start_beside_an_untied_successor(string other, string machine, string tie, Ruling expected)
    {
        var stopped = _cluster.Run("db@1", Database());
        _cluster.RecordUse("state:db", "db@1");
        _cluster.Stop(stopped);
        _cluster.Run(other, Database(tie), on: machine);

        Assert.Equal(expected, Start(stopped).About("has taken that data over"));
    }

    [Fact]
    public void After_a_halted_rename_the_old_unit_does_not_start_beside_the_new_one()
    {
        var old = _cluster.Submit("db", Database());
        _cluster.RecordUse("state:db", "db");
        _cluster.Run("pg", Database());

        Assert.Equal(Ruling.Refused, Start(old with { TargetState = TargetState.Launched }).About("first run 'fleetctl stop pg.service'"));
    }

    [Theory]
    [InlineData("/srv/db", "Sticky=true", Ruling.Refused)]
    [InlineData("/srv/db", "Sticky=false", Ruling.Accepted)]
    [InlineData("/run/db.sock", "Sticky=true", Ruling.Accepted)]
    public void Run_starts_no_second_copy_on_a_lasting_path_of_a_sticky_container(string path, string sticky, Ruling expected)
    {
        _cluster.Run("db", Container($"Volume={path}:/d", sticky));

        Assert.Equal(expected, Start(Unit("db-run-0123abcd", Container($"Volume={path}:/d", "Once=true"))).About("a second copy"));
    }

    [Theory]
    [InlineData("", Ruling.Refused)]
    [InlineData("[Service]\nType=oneshot\nRemainAfterExit=yes", Ruling.Accepted)]
    public void Run_knows_the_changed_file_of_an_application_as_a_copy_of_its_daemon(string type, Ruling expected)
    {
        _cluster.Run("shop-db", Database(type), app: "shop");

        var verdict = Start(Unit("db-run-0123abcd", Text("newer", "Once=true", "StateDirectory=db\n")));

        Assert.Equal(expected, verdict.About("a second copy"));
    }

    [Fact]
    public void Tied_instances_on_one_directory_do_not_split_their_clients()
    {
        string text = Database("MachineID=m1\nPort=auto\nRoute=http://a.test");

        Assert.Equal(Ruling.Accepted, Start(Unit("web@1", text), Unit("web@2", text)).About("alternate"));
    }

    [Fact]
    public void A_destroyed_strict_unit_does_not_begin_in_another_directory()
    {
        _cluster.RecordUse("state:old", "db");

        Assert.Equal(Ruling.Refused, Start(Unit("db", Database("Sticky=strict"))).About("deploy the file with --abandon state:old"));
    }

    [Theory]
    [InlineData("MachineID=m1\nBackup=vault", Ruling.Refused)]
    [InlineData("MachineID=m2\nBackup=vault", Ruling.Accepted)]
    [InlineData("MachineID=m1", Ruling.Accepted)]
    public void Each_copy_of_data_has_one_backup(string other, Ruling expected)
    {
        _cluster.SetSecret("vault", "k-1");
        _cluster.Run("other", Database(other));

        Assert.Equal(expected, Start(Unit("db", Database("MachineID=m1\nBackup=vault"))).About("both have Backup="));
    }

    [Theory]
    [InlineData(ProposalKind.Deployment, "MachineMetadata=name=m1", Ruling.Refused)]
    [InlineData(ProposalKind.Deployment, "MachineMetadata=name=m2", Ruling.Accepted)]
    [InlineData(ProposalKind.Deployment, "", Ruling.Noted)]
    [InlineData(ProposalKind.Command, "MachineMetadata=name=m1", Ruling.Noted)]
    public void A_deployment_with_a_backup_needs_restic_on_a_machine_that_fits(ProposalKind kind, string place, Ruling expected)
    {
        _cluster.SetSecret("vault", "k-1");
        _cluster.ChangeMachines("m1", machine => machine with { HasRestic = false });

        Assert.Equal(expected, _cluster.Judge(kind, Unit("db", Database($"Backup=vault\n{place}"))).About("lacks restic"));
    }

    [Theory]
    [InlineData("new", "", Ruling.Refused)]
    [InlineData("new", "Once=true", Ruling.Noted)]
    [InlineData("side", "", Ruling.Noted)]
    public void Only_a_new_service_would_miss_the_image_volume_of_a_removed_one(string unit, string demands, Ruling expected)
    {
        var old = _cluster.Run("db", Container("Volume=data:/d", "ImageVolumes=keep"));
        var state = _cluster.Publish(old, "active", "running");
        _cluster.Set(state with { Container = new("db", "running", Health: null, Restarts: 0, Ports: []) { ImageVolumes = ["kept"] } });
        _cluster.Run("side", Text("v"));

        var verdict = AdmissionRules.Judge(
            new(_cluster.Registry, [Unit(unit, Container("Volume=data:/d", demands))]) { Removed = [old.Name] });

        Assert.Equal(expected, verdict.About("leaves the volume kept"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Two_writers_do_not_come_together_in_a_rollback_either(bool isRollback)
    {
        Job[] units = [Unit("db", Database()), Unit("pg", Database())];

        var verdict = AdmissionRules.Judge(new(_cluster.Registry, units) { Kind = ProposalKind.Deployment, IsRollback = isRollback });

        Assert.Equal(Ruling.Refused, verdict.About(Shares));
    }

    [Theory]
    [InlineData("", Ruling.Refused)]
    [InlineData("Sticky=false", Ruling.Accepted)]
    public void Deployed_instances_name_one_path_of_the_machine_only_if_it_may_be_shared(string demands, Ruling expected)
    {
        string text = Container("Volume=/srv/up:/d", demands);

        Assert.Equal(expected, Start(Unit("a-web@1", text, "a"), Unit("a-web@2", text, "a")).About("shares Volume=/srv/up"));
    }

    [Theory]
    [InlineData("db", "", Ruling.Refused)]
    [InlineData("db-%i", "", Ruling.Noted)]
    [InlineData("db", "[Service]\nEnvironment=DATA=/var/lib/db/%i", Ruling.Noted)]
    [InlineData("db", "Sticky=false", Ruling.Accepted)]
    [InlineData("db", "CheckPrimary=/primary", Ruling.Accepted)]
    public void A_second_instance_splits_the_clients_of_a_route_only_if_the_file_says_so(string directory, string demands, Ruling expected)
    {
        string text = Service($"Port=auto\nRoute=http://a.test\nConflicts=a-web@*\n{demands}", directory);
        var first = _cluster.Run("a-web@1", text, app: "a");
        _cluster.RecordUse("state:db", "a-web@1", "a");

        Assert.Equal(expected, Start(first, Unit("a-web@2", text, "a")).About("alternate"));
    }

    [Theory]
    [InlineData("Global=true", "db", TargetState.Launched, Ruling.Accepted)]
    [InlineData("Once=true", "db", TargetState.Launched, Ruling.Accepted)]
    [InlineData("", "db/inner", TargetState.Launched, Ruling.Accepted)]
    [InlineData("", "db", TargetState.Inactive, Ruling.Accepted)]
    [InlineData("", "db", TargetState.Loaded, Ruling.Refused)]
    public void Only_a_loaded_service_on_the_same_directory_is_a_rival(string demands, string data, TargetState target, Ruling expected)
    {
        _cluster.Add("other", Service($"Sticky=true\n{demands}", data), target: target);

        Assert.Equal(expected, Start(Unit("db", Service("Sticky=true", "own db"))).About(Shares));
    }

    [Theory]
    [InlineData("db", "pg")]
    [InlineData("pg", "db")]
    public void Neither_name_of_a_renamed_unit_returns_beside_the_other(string running, string returning)
    {
        _cluster.Run(running, Database());
        _cluster.RecordUse("state:db", returning);

        Assert.Equal(Ruling.Refused, Start(Unit(returning, Database())).About(Shares));
    }

    [Fact]
    public void The_unit_of_an_inner_directory_is_no_successor()
    {
        var stopped = _cluster.Add("db", Database(), on: "m1");
        _cluster.Stop(stopped);
        _cluster.Add("pg", Service("Sticky=true", "db/inner"), on: "m1");

        Assert.Null(Start(stopped).Refusal);
    }

    [Theory]
    [InlineData("db-run-0123abcd@1", "Exec=newer", Ruling.Refused)]
    [InlineData("copy-run-0123abcd", "", Ruling.Refused)]
    [InlineData("copy-run-0123abcd", "Exec=dump", Ruling.Accepted)]
    [InlineData("copy-run-0123abcd", "Entrypoint=dump", Ruling.Accepted)]
    [InlineData("copy-run-0123abcd", "Image=images.invalid/dump", Ruling.Accepted)]
    [InlineData("migrate", "", Ruling.Accepted)]
    public void A_run_is_a_copy_by_its_name_or_by_its_command(string run, string line, Ruling expected)
    {
        _cluster.Run("db@1", Container("Volume=data:/d", "Sticky=false"));

        Assert.Equal(expected, Start(Unit(run, Container($"Volume=data:/d\n{line}", "Once=true"))).About("a second copy"));
    }

    [Theory]
    [InlineData("Sticky=strict", TargetState.Loaded, null, Ruling.Refused)]
    [InlineData("", TargetState.Loaded, null, Ruling.Noted)]
    [InlineData("", TargetState.Launched, null, Ruling.Refused)]
    [InlineData("", TargetState.Loaded, "stop", Ruling.Accepted)]
    [InlineData("", TargetState.Inactive, null, Ruling.Accepted)]
    [InlineData("Once=true", TargetState.Launched, null, Ruling.Accepted)]
    public void A_run_is_refused_beside_a_service_that_a_socket_may_start(string demands, TargetState target, string? stop, Ruling expected)
    {
        _cluster.Set(Unit("db", Database(demands)) with { TargetState = target, StopId = stop });

        Assert.Equal(expected, Start(Unit("db-run-0123abcd", Database("Once=true"))).About("a second copy"));
    }

    [Theory]
    [InlineData("other", null, Ruling.Refused)]
    [InlineData("db@1", null, Ruling.Noted)]
    [InlineData("other", "stop", Ruling.Accepted)]
    public void A_tie_does_not_join_separate_data_behind_one_name(string formerUser, string? stop, Ruling expected)
    {
        const string Tied = "Sticky=true\nMachineID=m1\nPort=auto";
        _cluster.Run("web", Text("web", "Connect=db:5432"));
        _cluster.Set(Unit("db", Service(Tied)) with { TargetState = TargetState.Loaded, StopId = stop });
        _cluster.RecordUse("state:b", formerUser);

        Assert.Equal(expected, Start(Unit("db@1", Service(Tied, "a b"))).About("alternate"));
    }

    [Fact]
    public void A_renamed_unit_needs_restic_on_the_machine_of_its_old_name()
    {
        _cluster.SetSecret("vault", "k-1");
        _cluster.Add("db", Database(), on: "m1");
        _cluster.ChangeMachines("m1", machine => machine with { HasRestic = false });

        Assert.Equal(Ruling.Refused, _cluster.JudgeRename("db", Unit("pg", Database("Backup=vault"))).About("lacks restic"));
    }

    [Theory]
    [InlineData("Backup=vault", "both have Backup=")]
    [InlineData("Credential=keys", "opens the backup of the cluster")]
    public void A_unit_reaches_no_other_backup_by_a_second_directory_or_a_credential(string demands, string refusal)
    {
        _cluster.SetSecret("vault", "k-1");
        _cluster.SetSecret("keys", "k-1");
        _cluster.Registry = _cluster.Registry with { ClusterBackupSecret = "keys" };
        _cluster.Run("other", Service("Backup=vault", "first db"));

        Assert.Equal(Ruling.Refused, Start(Unit("db", Service(demands, "own db/inner"))).About(refusal));
    }

    private static string Database(string demands = "") => Text("db", $"Sticky=true\n{demands}", "StateDirectory=db\n");

    private Verdict Start(params Job[] units) => _cluster.Judge(ProposalKind.Command, units);
}
