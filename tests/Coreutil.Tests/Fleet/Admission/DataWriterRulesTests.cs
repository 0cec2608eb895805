using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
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
    [InlineData(ProposalKind.SingleUnit, Ruling.Warned)]
    public void A_single_request_may_add_a_writer_because_it_hides_the_rest_of_its_command_line(ProposalKind kind, Ruling expected)
    {
        _cluster.Run("db", Database());

        Assert.Equal(expected, _cluster.Judge(kind, Unit("second", Database())).About(Shares));
    }

    [Theory]
    [InlineData(ProposalKind.Command, "/var/lib/db/all", Ruling.Refused)]
    [InlineData(ProposalKind.Command, "/var/lib/db/%n", Ruling.Warned)]
    [InlineData(ProposalKind.FilesOnly, "/var/lib/db/all", Ruling.Warned)]
    public void Instances_that_fit_only_one_machine_need_paths_of_their_own(ProposalKind kind, string path, Ruling expected)
    {
        string text = Database($"MachineMetadata=name=m1\n[Service]\nEnvironment=DATA={path}");

        Assert.Equal(expected, _cluster.Judge(kind, Unit("db@1", text), Unit("db@2", text)).About(Shares));
    }

    [Theory]
    [InlineData("a-db@1.service", Ruling.Warned)]
    [InlineData("a-db@.service", Ruling.Warned)]
    [InlineData("a-web.service", Ruling.Refused)]
    public void A_destroyed_unit_returns_only_beside_a_writer_that_was_deployed_with_it(string companion, Ruling expected)
    {
        var writer = _cluster.Run("a-pg", Database(), app: "a");
        var creation = _cluster.AddDeployment(OperationPhase.Done, Creation(writer));
        _cluster.Set(creation with { Plan = creation.Plan with { Files = new() { [writer.Name] = "", [companion] = "" } } });
        _cluster.RecordUse("state:db", "a-db@1", "a");

        Assert.Equal(expected, Start(Unit("a-db@1", Database(), "a")).About(Shares));
    }

    [Theory]
    [InlineData("pg", "m1", "", Ruling.Refused)]
    [InlineData("pg", "m2", "", Ruling.Accepted)]
    [InlineData("db@2", "m1", "", Ruling.Accepted)]
    [InlineData("pg", "m1", "MachineOf=db@1.service", Ruling.Accepted)]
    public void A_stopped_unit_does_not_start_beside_an_untied_successor(string other, string machine, string tie, Ruling expected)
    {
        var stopped = _cluster.Run("db@1", Database());
        _cluster.RecordUse("state:db", "db@1");
        _cluster.Stop(stopped);
        _cluster.Run(other, Database(tie), on: machine);

        Assert.Equal(expected, Start(stopped).About("has taken over"));
    }

    [Fact]
    public void After_a_halted_rename_the_old_unit_does_not_start_beside_the_new_one()
    {
        var old = _cluster.Submit("db", Database());
        var rename = Creation(_cluster.Run("pg", Database())) with { Renames = new(old.Name, TargetState.Launched, "m1") };
        _cluster.AddDeployment(OperationPhase.Halted, rename);

        Assert.Equal(Ruling.Refused, Start(old with { TargetState = TargetState.Launched }).About("destroy pg.service first"));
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
    public void A_destroyed_strict_unit_may_begin_in_another_directory_with_a_warning()
    {
        _cluster.RecordUse("state:old", "db");

        Assert.Equal(Ruling.Warned, Start(Unit("db", Database("Sticky=strict"))).About("starts empty"));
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
    [InlineData(ProposalKind.Deployment, "", Ruling.Warned)]
    [InlineData(ProposalKind.Command, "MachineMetadata=name=m1", Ruling.Warned)]
    public void A_deployment_with_a_backup_needs_restic_on_a_machine_that_fits(ProposalKind kind, string place, Ruling expected)
    {
        _cluster.SetSecret("vault", "k-1");
        _cluster.ChangeMachines("m1", machine => machine with { HasRestic = false });

        Assert.Equal(expected, _cluster.Judge(kind, Unit("db", Database($"Backup=vault\n{place}"))).About("lacks restic"));
    }

    [Theory]
    [InlineData("new", "", Ruling.Refused)]
    [InlineData("new", "Once=true", Ruling.Warned)]
    [InlineData("side", "", Ruling.Warned)]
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

    private static string Database(string demands = "") => Text("db", $"Sticky=true\n{demands}", "StateDirectory=db\n");

    private static DeployStep Creation(Job job) => new(job.Name, job.Unit.Hash, Healthy: [], TargetState.Launched, RunsOnce: false);

    private Verdict Start(params Job[] units) => _cluster.Judge(ProposalKind.Command, units);
}
