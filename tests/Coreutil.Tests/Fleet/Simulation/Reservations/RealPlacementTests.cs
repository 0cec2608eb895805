using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Reservations;

// docs/reference/reservations.md
public sealed class RealPlacementTests : IDisposable
{
    private const string Timer = "[Timer]\nOnCalendar=2099-01-01\n";

    private static readonly (string, string) _database = ("db", Text("db", "Sticky=true\nMachineID=m2", "StateDirectory=a/db\n"));

    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData("a")]
    [InlineData("a/db/web")]
    public void Instances_around_a_sticky_directory_spread_and_fail_over(string home)
    {
        _fleet.Release(_database, Web(3, home)).Says("but the instances spread");

        Assert.Equal(["m1", "m2", "m3"], WebMachines());
        _fleet.Why("a-web@1").Says("but the instances spread");
        Assert.Empty(DataForecast.Of(ClusterState.Of(_fleet.Registry)));
        _fleet.Do(_fleet.Machines[1].LosePower);
        _fleet.Pass(150);
        Assert.Equal(3, _fleet.Running.Split(' ').Length);
        _fleet.Type("scale a-web 1");
        Assert.Equal("a-db.service", Assert.Single(DataForecast.Of(ClusterState.Of(_fleet.Registry))).Unit);
    }

    [Theory]
    [InlineData("Once=true", "")]
    [InlineData("Once=false", "Type=oneshot\n")]
    public void Commands_around_a_sticky_directory_stay_with_it(string demands, string settings)
    {
        _fleet.Release(_database);
        _fleet.Release(_database, ("web@", Text("dump", $"Instances=3\nSticky=false\n{demands}", $"{settings}StateDirectory=a\n")));

        Assert.Equal(["m2", "m2", "m2"], WebMachines());
    }

    [Fact]
    public void A_command_that_remains_active_does_not_spread()
    {
        _fleet.Release(_database);
        _fleet.Release(_database, Web(3, "a"));
        var (jobs, data) = (_fleet.Registry.Jobs, _fleet.Registry.Data);
        var command = SketchedCluster.Unit("a-web@1", Text("dump", "", "Type=oneshot\nRemainAfterExit=yes\nStateDirectory=a\n"));

        Assert.True(Spreading.Spreads(jobs[command.Name], jobs, data));
        Assert.False(Spreading.Spreads(command, jobs, data));
    }

    [Fact]
    public void Instances_on_the_same_directory_stay_with_it()
    {
        _fleet.Release(_database, Web(3, "a/db"));

        Assert.Equal(["m2", "m2", "m2"], WebMachines());
    }

    [Fact]
    public void A_unit_that_is_with_the_data_stays_and_says_why()
    {
        var job = ("dump", Text("dump", "Once=true\nSticky=false", "Type=oneshot\nStateDirectory=a\n"));
        var archive = ("tar", Text("tar", "Sticky=false", "StateDirectory=a\n"));
        _fleet.Release(_database);
        string text = _fleet.Release(_database, Web(1, "a"), job, archive, ("tar.timer", Timer));
        Array.ForEach(["it is a single service", "it is a command", "a timer, socket or path starts it"], text.Says);
        Assert.All(_fleet.Registry.Jobs.Values, unit => Assert.Equal("m2", unit.TargetMachine ?? "m2"));

        _fleet.Type("scale a-web 2");
        _fleet.Type("drain m2");

        Assert.Equal(["m1", "m2"], WebMachines());
        _fleet.Why("a-web@1").Says("Sticky=true of a-db.service keeps it");
        _fleet.Why("a-web@1").Says("it has been with that data so far");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_records_of_0_5_0_move_nothing_and_raise_no_alert(bool isDeployed)
    {
        string[] instances = ["web@1.service", "web@2.service", "web@3.service"];
        _fleet.Start(_database.Item2, "db");
        _fleet.Start(Text("web", "", "StateDirectory=a\n"), instances);
        var record = _fleet.Registry.Data.Find(DataPlace.Parse("state:a"))!;
        var older = record.Uses.Select(
            use => use with { IsSpread = false, Standing = use.Machine == "m2" ? DataStanding.Current : DataStanding.BegunEmpty });

        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.Kill()));
        _fleet.Do(cancel => _fleet.User.ChangeDataAsync(new(record.Place, record, record with { Uses = [.. older] }), cancel));
        _fleet.Do(cancel => _fleet.User.SetOwnerAsync(isDeployed ? instances : [], app: null, cancel));
        _fleet.Do(() => _fleet.Machines.ToList().ForEach(machine => machine.Start()));
        _fleet.Pass(40);

        Assert.Empty(_fleet.Stops);
        Assert.Empty(DataForecast.Of(ClusterState.Of(_fleet.Registry)));
    }

    [Theory]
    [InlineData(true, "m2")]
    [InlineData(false, "m1")]
    public void A_unit_stays_on_a_copy_that_had_files_before_its_first_start(bool isCopiedFirst, string machine)
    {
        string start = $"start {_fleet.Write("a-db.service", Text("db", "Sticky=true", "StateDirectory=db\n"))}";
        Data.DataFleet.Type(_fleet, start, "drain m1", "unload a-db");
        if (isCopiedFirst)
        {
            _fleet.Vault.Disks[("m2", "/var/lib/db")] = 1;
        }

        Data.DataFleet.Type(_fleet, "start a-db", "undrain m1");
        _fleet.Reboot(_fleet.Machines[1]);
        _fleet.Pass(60);

        foreach (bool awaitsStop in (bool[])[false, true])
        {
            Assert.Equal(0, _fleet.Fleetctl("destroy a-db").Exit);
            _fleet.Until(() => !awaitsStop || !_fleet.Registry.States.Any());

            _fleet.Type(start).Says("has two copies");
            Assert.Equal(machine, _fleet.MachineOf("a-db").Id);
        }
    }

    [Theory]
    [InlineData("Instances=4", 1)]
    [InlineData("Instances=3\nPort=auto", 1)]
    [InlineData("Sticky=false\nInstances=4\nPort=auto", 0)]
    public void Instances_may_name_one_directory_unless_they_are_strict(string demands, int code)
    {
        string text = _fleet.Expect(code, _fleet.Deploy("a", ("web@", Text("web", demands, "StateDirectory=up\n"))));

        Assert.Equal(code == 1, text.Contains("shares StateDirectory=up", StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("Sticky=false", 0)]
    [InlineData("", 1)]
    public void A_global_unit_may_name_the_directory_of_an_application_unless_that_is_strict(string demands, int code)
    {
        _fleet.Release(("db", Text("db", demands, "StateDirectory=db\n")));

        _fleet.Expect(code, $"deploy {_fleet.Files(("logs", Text("logs", "Global=true", "StateDirectory=db\n")))}").Says("is in use by");
    }

    [Theory]
    [InlineData("Type=oneshot\n")]
    [InlineData("Type=oneshot\nRemainAfterExit=yes\n")]
    public void The_removal_of_a_timer_runs_no_command_but_launches_a_service(string type)
    {
        var command = ("purge", Text("purge", "", type));
        _fleet.Release(command, ("purge.timer", Timer));

        _fleet.Release(command).Says("does not run until 'fleetctl start a-purge.service'");
        _fleet.Release(command);
        Assert.Empty(_fleet.Runs);

        _fleet.Release(("purge", Text("daemon"))).Says("a-purge.service starts.");
        Assert.Equal("a-purge=daemon", _fleet.Programs());
    }

    [Theory]
    [InlineData("Port=auto\nRoute=http://a.test", "stays launched", 0)]
    [InlineData("", "a-web.service stops", 1)]
    public void A_new_timer_stops_no_routed_service(string demands, string plan, int stops)
    {
        _fleet.Release(("web", Text("web", demands)));
        string deploy = _fleet.Deploy("a", ("web", Text("web", demands)), ("web.timer", Timer));

        _fleet.Type($"{deploy} --dry-run").Says(plan);
        _fleet.Type(deploy);

        Assert.Equal(stops, _fleet.Stops.Count);
    }

    [Fact]
    public void A_rollback_that_brings_a_timer_back_stops_no_service_that_ran_beside_it()
    {
        var service = ("report", Text("report"));
        _fleet.Release(service);
        _fleet.Release(service, ("report.timer", Timer));
        _fleet.Type("rollback --app a");
        _fleet.Release(service);

        _fleet.Type("rollback --app a");

        Assert.Equal(TargetState.Launched, _fleet.Registry.Jobs["a-report.service"].TargetState);
    }

    [Fact]
    public void A_rollback_from_a_service_to_a_command_does_not_run_it()
    {
        var command = ("purge", Text("purge", "", "Type=oneshot\n"));
        _fleet.Release(command, ("purge.timer", Timer));
        _fleet.Release(command);
        _fleet.Release(("purge", Text("daemon")));
        _fleet.Runs.Clear();

        _fleet.Type("rollback --app a");

        Assert.Empty(_fleet.Runs);
        Assert.Equal(TargetState.Loaded, _fleet.Registry.Jobs["a-purge.service"].TargetState);
    }

    [Fact]
    public void An_adopted_volume_keeps_its_name_although_a_neighbour_had_the_longer_one_later()
    {
        string database = _fleet.Write("db.container", ContainerText("db", "data"));
        string both = $"{database} {_fleet.Write("web.container", ContainerText("web", "a-data"))}";
        Data.DataFleet.Type(_fleet, $"deploy {both}", $"deploy --app a --adopt {both}", "destroy db", "destroy --app a");

        _fleet.Type($"deploy --app a {database}");

        Assert.Equal(("db.service", "data"), (_fleet.Data.Uses[^1].Unit, _fleet.Data.Uses[^1].Data));
    }

    [Fact]
    public void A_site_with_files_joins_its_database_and_a_drain_names_it()
    {
        string site = Text("web", "Sticky=true\nPort=auto\nRoute=http://a.test\nConnect=db:15432", "StateDirectory=files\n");
        _fleet.Release(("db", Text("db", "Sticky=true\nPort=auto", "StateDirectory=db\n")), ("web", site));

        Assert.Equal("a-db/m1/db a-web/m1/web", _fleet.Running);
        _fleet.Type("drain m1").Says("Note: http://a.test is down while m1 is off: it needs a-web.service");
    }

    private static (string, string) Web(int count, string home) =>
        ("web@", Text("web", $"Instances={count}\nSticky=false", $"StateDirectory={home}\n"));

    private IEnumerable<string> WebMachines() =>
        _fleet.Registry.Jobs.Values.Where(job => job.Service == "a-web@.service").Select(job => job.TargetMachine).OfType<string>().Order();
}
