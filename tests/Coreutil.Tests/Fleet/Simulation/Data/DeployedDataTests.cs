using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Migrations;
using static Coreutil.Tests.Fleet.Simulation.Data.DataFleet;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Data;

// docs/reference/data.md, "Which units are strict".
public sealed class DeployedDataTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("deploy", "", "")]
    [InlineData("deploy", "Sticky=true", "")]
    [InlineData("deploy", "Sticky=false", "db/m1/db")]
    [InlineData("start", "", "db/m1/db")]
    public void A_deployed_unit_starts_empty_only_if_its_file_allows_it(string command, string demands, string running)
    {
        _fleet.TypeOnSecond($"{command} {_fleet.Write("db.service", Service(demands))}");

        _fleet.LoseSecond();
        Assert.Equal(running, _fleet.Running);

        _fleet.Type("unload --no-block db");
        Assert.Equal(running == "", _fleet.Fleetctl("start db").Text.Contains("waits for its data state:db", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("Volume=data:/d", "", true)]
    [InlineData("Volume=/srv/db:/d", "", true)]
    [InlineData("Volume=data:/d", "Once=true", true)]
    [InlineData("Volume=data:/d:ro", "", false)]
    [InlineData("Volume=/run/db.sock:/d", "", false)]
    [InlineData("Volume=data:/d", "Global=true", false)]
    public void Only_lasting_data_that_a_unit_writes_on_one_machine_makes_it_strict(string line, string demands, bool isStrict)
    {
        var unit = SketchedCluster.Unit("shop-db", SketchedCluster.Container(line, demands), "shop");

        Assert.Equal(isStrict, unit.Requirements.IsStrict);
    }

    [Fact]
    public void A_unit_of_start_is_not_strict_because_a_deployed_one_has_had_its_name_and_file()
    {
        string file = _fleet.Write("db.service", Service(""));

        _fleet.Type($"deploy {file}", "destroy db", $"start {file}");

        Assert.False(_fleet.Registry.Jobs["db.service"].Requirements.IsSticky);
    }

    [Fact]
    public void A_deployed_unit_waits_for_files_that_have_vanished()
    {
        _fleet.Type($"deploy {_fleet.Write("db.service", Service(""))}", "stop db");
        _fleet.Vault.Vanished.Add("state:db");

        _fleet.Fails("start db", "waits for its data state:db, which has vanished");
    }

    [Fact]
    public void The_forecast_of_a_failure_advises_a_backup_and_no_second_instance()
    {
        _fleet.Type($"deploy {_fleet.Write("db.service", Service("Port=auto"))}");

        string forecast = _fleet.Fleetctl("status --failover").Text;

        Says("stays with its data, by StateDirectory=db", forecast);
        Says("add Backup= to db.service", forecast);
    }

    [Fact]
    public void The_commands_for_a_leaving_or_lost_machine_know_the_data_of_a_deployed_unit()
    {
        _fleet.TypeOnSecond($"deploy {_fleet.Write("db.service", Service(""))}");

        _fleet.Fails("drain --with-data m2", "Backup=");
        _fleet.LoseSecond();
        _fleet.Fails("data restore --lost --force m2", "db.service has no backups");
    }

    [Theory]
    [InlineData("db", false)]
    [InlineData("db own", true)]
    public void A_job_is_pruned_unless_it_has_data_of_its_own(string directories, bool stays)
    {
        string job = _fleet.Write("job.service", Dump("Once=true", directories));
        string deploy = $"deploy --app shop --prune {Path.GetDirectoryName(_fleet.Write("db.service", Service("")))}";
        _fleet.Type(deploy);
        File.Delete(job);

        _fleet.Type(deploy);

        Assert.Equal(stays, _fleet.Registry.Jobs.ContainsKey("shop-job.service"));
    }

    [Theory]
    [InlineData("db", "")]
    [InlineData("db/inner", "Sticky=true")]
    public void Units_that_name_one_directory_on_different_machines_become_strict_where_they_run(string directory, string demands)
    {
        _fleet.Start(Service(demands, directory), "other");
        _fleet.Start(Service(""), "web@1", "web@2");
        string running = _fleet.Running;
        Says("/m2/", running);

        MarkWhileDown("other.service", "web@1.service", "web@2.service");

        Assert.Equal((running, 3), (_fleet.Running, _fleet.Runs.Count));
        Assert.All(_fleet.Registry.Jobs.Values, job => Assert.True(job.Requirements.IsStrict));
        Assert.DoesNotMatch("begun|older", _fleet.Copies());
        _fleet.Type("unload web@1 web@2 other", "start other web@2 web@1");
        Assert.Equal(running, _fleet.Running);
    }

    [Fact]
    public void A_dump_finds_its_database_although_a_strict_service_has_the_outer_directory_elsewhere()
    {
        _fleet.StartOn("m2", Service("Sticky=true", "a/db"), "db");
        _fleet.Start(Service("MachineID=m1", "a"), "web");
        MarkWhileDown("db.service", "web.service");
        _fleet.LoseSecond();

        _fleet.Fails($"run {_fleet.Write("dump.service", Dump("", "a/db"))}", "waits for its data state:a/db on m2");
    }

    [Fact]
    public void A_unit_of_start_keeps_running_when_another_user_of_its_directory_becomes_strict()
    {
        _fleet.Start(Service(""), "db", "other");

        MarkWhileDown("db.service");

        Assert.Equal(("db/m1/db other/m2/db", 2), (_fleet.Running, _fleet.Runs.Count));
    }

    [Fact]
    public void An_instance_that_begins_anew_keeps_the_number_which_a_template_follows()
    {
        string follower = _fleet.Write("web@.service", Text("web", "MachineOf=db@1.service\nInstances=1"));
        string deploy = $"deploy {_fleet.Write("db@.service", Service("Instances=2", "db-%i"))} {follower}";

        _fleet.Type(deploy, "destroy db@1", "data use --empty db@1", deploy);

        Assert.Equal(_fleet.PlaceOf("db@1"), _fleet.PlaceOf("web@1"));
        Assert.DoesNotContain("db@3.service", _fleet.Registry.Jobs.Keys);
    }

    [Fact]
    public void Setup_lists_the_units_that_the_upgrade_makes_strict()
    {
        var cluster = new SketchedCluster();
        cluster.Run("a-web", Service("", "web"), app: "a");
        cluster.Run("a-cache", Service("Sticky=false", "cache"), app: "a");
        cluster.Run("a-db", Service("Sticky=strict"), app: "a");
        cluster.Run("started", Service("", "started"));
        var plain = cluster.Run("plain", Service("Sticky=true", "plain"));
        cluster.AddDeployment(OperationPhase.Done, DeployStep.Replacing(plain, plain.Unit.Hash));

        string line = Assert.Single(SafeDefaults.Describe(cluster.Registry), one => one.Contains("strict", StringComparison.Ordinal));

        Assert.EndsWith("Sticky=false lets it start empty elsewhere: a-web.service, plain.service", line, StringComparison.Ordinal);
    }

    /// <summary>Stands for the upgrade: the next engine finds deployed units that run, and have no record as strict ones.</summary>
    private void MarkWhileDown(params string[] units)
    {
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.Kill()));
        _fleet.Do(cancel => _fleet.User.SetOwnerAsync(units, app: null, cancel));
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.Start()));
        _fleet.Pass(40);
    }
}
