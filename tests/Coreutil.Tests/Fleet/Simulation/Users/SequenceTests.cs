using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using Coreutil.Units;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Users;

/// <summary>Sequences of commands that only few seeds of the random user contain.</summary>
public sealed class SequenceTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void A_rename_goes_on_with_a_second_copy_although_the_new_file_is_strict()
    {
        MakeSecondCopy();

        Type(Deploy(("pg", Database(sticky: "strict"))));

        Assert.Equal(("shop-pg.service", 2), (_fleet.Data.Uses[^1].Unit, _fleet.Data.Uses[^1].Found));
    }

    [Theory]
    [InlineData(null, null)]
    [InlineData(StartResult.Done, "failed")]
    public void A_failed_stop_is_no_failure_of_the_next_start(StartResult? start, string? failure)
    {
        Type(Deploy(("db", Database())));
        var state = ClusterState.Of(_fleet.Registry);
        var job = state.Jobs["shop-db.service"];
        var failed = state.States[job.Name]["m1"] with { State = new("loaded", "failed", "failed"), Start = start };

        state = state with { States = state.States.SetItem(job.Name, state.States[job.Name].SetItem("m1", failed)) };

        Assert.Equal(failure, Readiness.FindFailure(state, job, "m1"));
    }

    [Fact]
    public void A_renamed_template_keeps_its_numbers()
    {
        Type(Deploy(("db@", Database("Instances=3", "db-%i"))), "destroy shop-db@1");

        Type(Deploy(("pg@", Database("Instances=2", "db-%i"))));

        Assert.Equal("shop-pg@2=db shop-pg@3=db", _fleet.Programs());
    }

    [Theory]
    [InlineData("db")]
    [InlineData("pg")]
    public void No_deployment_succeeds_without_the_service_that_a_halted_rename_has_unloaded(string name)
    {
        Type(Deploy(("db", Database())));
        _fleet.Begin(Deploy(("pg", Database())));
        _fleet.Until(() => _fleet.Registry.Jobs["shop-db.service"].TargetState == TargetState.Inactive, step: 0.001);
        _fleet.Do(() => _fleet.Machines[0].LosePower());
        Assert.Equal(OperationPhase.Halted, _fleet.Finish());
        _fleet.Do(() => _fleet.Machines[0].Start());
        _fleet.Pass(20);

        _fleet.Expect(1, Deploy((name, Database()))).Says("run 'fleetctl start shop-db.service'");
        Type("start shop-db", Deploy((name, Database())));

        Assert.Equal($"shop-{name}/m1/db", _fleet.Running);
    }

    [Fact]
    public void A_timer_follows_its_service_to_the_machine_of_a_new_file()
    {
        var timer = ("report.timer", "[Timer]\nOnCalendar=2099-01-01\n");
        Type(Deploy(("report", Text("report", "MachineID=m1")), timer));

        Type(Deploy(("report", Text("report", "MachineID=m2")), timer));

        Assert.All(_fleet.Registry.Jobs.Values, job => Assert.Equal("m2", job.TargetMachine));
    }

    [Fact]
    public void A_service_that_gets_a_timer_in_its_adoption_does_not_run()
    {
        Type($"deploy {_fleet.Folder(("report", Text("daemon")))}");

        Type($"{Deploy(("report", Text("report")), ("report.timer", "[Timer]\nOnCalendar=2099-01-01\n"))} --adopt");

        Assert.Single(_fleet.Runs);
    }

    [Fact]
    public void An_adoption_names_the_volume_that_a_renamed_file_misses_and_its_advice_works()
    {
        Type($"deploy {_fleet.Write("web.service", Text("web"))} {_fleet.Write("db.container", ContainerText("db", "data"))}");

        Adopt("pg", code: 1).Says("shop-pg.service gets the empty volume:shop-data, and not volume:data of db.service");
        Adopt("db");
        Adopt("pg");

        Assert.Equal(("shop-pg.service", "data"), (_fleet.Data.Uses[^1].Unit, _fleet.Data.Uses[^1].Data));

        string Adopt(string name, int code = 0)
        {
            string line = Deploy(("web", Text("web")));
            _fleet.Write($"{name}.container", ContainerText("db", "data"));
            return _fleet.Expect(code, $"{line} --adopt");
        }
    }

    [Fact]
    public void An_application_is_told_that_its_prefix_leads_to_the_volume_of_a_destroyed_unit()
    {
        Type($"deploy {_fleet.Write("files.container", ContainerText("files", "shop-data"))}", "destroy files");

        string output = _fleet.Type($"deploy --app shop {_fleet.Write("db.container", ContainerText("db", "data"))}");

        output.Says("shop-db.service: Volume=shop-data has the data of the destroyed files.service");
    }

    [Fact]
    public void An_adopted_unit_returns_to_its_volume_although_a_neighbour_had_that_name_with_the_prefix()
    {
        string database = _fleet.Write("db.container", ContainerText("db", "data"));
        Type($"deploy {database} {_fleet.Write("web.container", ContainerText("web", "shop-data"))}", "destroy db", "destroy web");

        Type($"deploy --app shop --adopt {database} {_fleet.Write("web.service", Text("web"))}");

        Assert.Equal(("db.service", "data"), (_fleet.Data.Uses[^1].Unit, _fleet.Data.Uses[^1].Data));
    }

    [Fact]
    public void A_destroyed_application_returns_to_its_last_volume_although_a_neighbour_has_taken_the_earlier_one()
    {
        Type(Release("pg"), "destroy --app shop");
        Type($"start {_fleet.Write("db.container", ContainerText("db", "data"))}");
        Type($"{Release("db")} --adopt --abandon volume:shop-data");
        string withNeighbour = Release("pg");
        _fleet.Write("web.container", ContainerText("web", "shop-data"));
        Type(withNeighbour, "destroy --app shop");
        _fleet.Pass(3);

        Type(Release("pg"));

        Assert.Equal(("shop-pg.service", "data"), (_fleet.Data.Uses[^1].Unit, _fleet.Data.Uses[^1].Data));

        string Release(string database)
        {
            string line = Deploy();
            _fleet.Write($"{database}.container", ContainerText("db", "data"));
            return line;
        }
    }

    [Fact]
    public void The_adoption_of_an_empty_twin_names_the_volume_of_the_application_and_its_advice_works()
    {
        string file = _fleet.Write("db.container", ContainerText("db", "data"));
        Type($"deploy --app shop {file}", $"start {file}", "destroy --app shop");

        _fleet.Expect(1, $"deploy --app shop --adopt {file}")
            .Says("db.service uses volume:data, and not volume:shop-data of shop-db.service");
        Type("destroy db", "data forget volume:data", $"deploy --app shop {file}");

        Assert.Equal(("shop-data", 1), (_fleet.Data.Uses[^1].Data, _fleet.Data.Uses[^1].Found));
    }

    [Theory]
    [InlineData("stop")]
    [InlineData("destroy")]
    public void An_instance_is_told_that_it_does_not_get_the_data_of_another_number(string verb)
    {
        Type(Deploy(("db@", Database("Instances=1"))), $"{verb} shop-db@1");

        _fleet.Expect(1, "start shop-db@2").Says("shop-db@2.service starts empty on any machine where shop-db@1.service has not run");
    }

    [Fact]
    public void A_dump_joins_a_strict_database_that_has_a_second_copy_elsewhere()
    {
        MakeSecondCopy("unload shop-db", "start shop-db");

        Type(Deploy(("db", Database(sticky: "strict"))));
        Type(Deploy(("db", Database(sticky: "strict")), ("dump", Text("dump", "Once=true", "Type=oneshot\nStateDirectory=db\n"))));

        Assert.Equal(("shop-dump.service", "m1"), (_fleet.Data.Uses[^1].Unit, _fleet.Data.Uses[^1].Machine));
    }

    [Fact]
    public void A_destroyed_database_does_not_come_back_beside_its_successor()
    {
        Type(Deploy(("db@", Database("Instances=1"))), "destroy shop-db@1");
        Type(Deploy(("pg", Database())));

        _fleet.Expect(1, "start shop-db@1").Says("shares StateDirectory=db with shop-pg.service");
    }

    [Fact]
    public void A_strict_database_does_not_join_another_one_that_has_begun_empty()
    {
        string strict = _fleet.Write("db.service", Database(sticky: "strict"));
        Type($"start {strict}", "drain m1", "destroy db", $"start {_fleet.Write("pg.service", Database())}", "stop pg", "undrain m1");

        _fleet.Expect(1, $"start {strict}").Says("waits for its data");
    }

    [Fact]
    public void Many_new_timers_come_in_one_deployment_with_their_services()
    {
        int[] numbers = [.. Enumerable.Range(1, 20)];
        var timers = numbers.Select(number => ($"a{number}.timer", $"[Timer]\nOnCalendar=2099-01-01\nUnit=z{number}.service\n"));
        var services = numbers.Select(number => ($"z{number}", Text("report")));

        Type(Deploy([.. timers, .. services]));

        Assert.Equal(OperationPhase.Done, _fleet.Progress.Phase);
    }

    [Fact]
    public void An_instance_that_another_file_follows_comes_back_although_others_fill_the_count()
    {
        string deploy = Deploy(("web@", Text("web", "Instances=2")), ("side", Text("side", "MachineOf=web@1.service")));

        Type(deploy, "scale shop-web 3", "destroy shop-web@1", deploy);

        Assert.Equal("shop-side=side shop-web@1=web shop-web@2=web", _fleet.Programs());
    }

    [Fact]
    public void A_deployment_says_why_a_new_unit_has_no_machine()
    {
        Type(Deploy(("web@", Text("web", "Instances=3\nConflicts=%p@*"))));

        _fleet.Expect(1, Deploy(("web", Text("web", "Conflicts=%p@*")))).Says("shop-web.service has no machine: m1: found conflict");
    }

    [Fact]
    public void A_stopped_service_gives_its_route_to_its_successor_before_it_is_pruned()
    {
        string web = Text("web", "Port=auto\nRoute=http://shop.test");
        Type(Deploy(("web", web)), "stop shop-web");

        _fleet.Begin(Deploy(("api", web)), TestContext.Current.CancellationToken);
        _fleet.Until(() => _fleet.Behind("shop.test").Length > 0);

        Assert.True(_fleet.Registry.Jobs.ContainsKey("shop-web.service"));
    }

    [Fact]
    public void A_service_on_a_lost_machine_lends_its_route_to_its_successor_until_it_is_healthy_again()
    {
        const string route = "Port=auto\nRoute=http://shop.test";
        Type(Deploy(("db", Database()), ("web", Text("web", $"{route}\nMachineOf=db.service"))));
        _fleet.Do(() => _fleet.Machines[0].LosePower());
        _fleet.Pass(60);

        _fleet.Expect(1, Deploy(("db", Database()), ("api", Text("api", $"{route}\nMachineID=m2")))).Says("does not answer");
        Assert.Equal(["shop-api.service/m2"], _fleet.Behind("shop.test"));

        _fleet.Do(() => _fleet.Machines[0].Start());
        _fleet.Pass(60);
        Assert.Equal(["shop-web.service/m1"], _fleet.Behind("shop.test"));
    }

    [Fact]
    public void The_two_names_of_an_unfinished_rename_never_run_together()
    {
        string database = Text("db", "Sticky=strict", "StateDirectory=data\n");
        (string, string)[] report = [("report", Text("report")), ("report.timer", "[Timer]\nOnCalendar=2099-01-01\n")];
        Type(Deploy([("db", database), .. report]), "load shop-db", "unload shop-report.service");
        _fleet.Expect(1, Deploy([("store", database), .. report])).Says("can start nothing");
        Type("start shop-db");

        _fleet.Expect(1, "start shop-store").Says("shares StateDirectory=data");

        Type("stop shop-db", "start shop-store");
    }

    [Theory]
    [InlineData("report.timer", "[Timer]\nOnCalendar=2099-01-01\n", true)]
    [InlineData("report.timer", "[Timer]\nOnCalendar=2099-01-01\n", false)]
    [InlineData("report.socket", "[Socket]\nListenStream=/run/report\n", true)]
    public void A_trigger_returns_although_its_service_is_unloaded_and_starts_with_it(string name, string text, bool isRollback)
    {
        Type(Deploy(("report", Text("report")), (name, text)), "unload shop-report");
        Type(Deploy(("report", Text("daemon"))));

        _fleet.Expect(1, isRollback ? "rollback --app shop" : Deploy(("report", Text("report")), (name, text))).Says("can start nothing");
        Assert.Equal(TargetState.Inactive, _fleet.Registry.Jobs["shop-report.service"].TargetState);

        Type("load shop-report");
        _fleet.Until(() => Readiness.IsHealthy(ClusterState.Of(_fleet.Registry), _fleet.Registry.Jobs[$"shop-{name}"]));
    }

    [Theory]
    [InlineData("db@", "db@1")]
    [InlineData("pg", "pg")]
    public void A_rename_works_after_the_new_file_has_run_without_its_application(string file, string unit)
    {
        Type(Release("db", "db"));
        string rename = Release(file, unit);

        Type($"start {Path.GetDirectoryName(_fleet.Write("value", ""))}/{unit}.container", $"destroy {unit}", rename);

        Assert.Equal(("shop-data", "m1"), (_fleet.Data.Uses[^1].Data, _fleet.Data.Uses[^1].Machine));

        string Release(string name, string peer)
        {
            string line = Deploy();
            _fleet.Write($"{name}.container", ContainerText("db", "data", name == peer ? "" : "Instances=1"));
            _fleet.Write("dump.container", ContainerText("dump", "data", $"Once=true\nMachineOf={peer}.service"));
            return $"{line} --adopt";
        }
    }

    [Fact]
    public void A_stopped_database_does_not_start_beside_one_that_came_after_its_stop()
    {
        Type($"start {_fleet.Files(("db", Database()))}", "stop db", $"start {_fleet.Files(("pg", Database()))}");

        _fleet.Expect(1, "start db").Says("pg.service, which has taken that data over");
        Type("stop pg", "start db");

        Assert.Equal("db/m1/db", _fleet.Running);
    }

    [Fact]
    public void A_volume_is_named_although_its_unit_was_started_by_hand_since_the_application_had_it()
    {
        string database = _fleet.Write("db.container", ContainerText("db", "data"));
        Type($"deploy {database}");
        _fleet.Write("db.container", ContainerText("db2", "data"));
        Type($"deploy --app shop --adopt {database}", "destroy --app shop", $"start {database}");

        string output = _fleet.Expect(1, $"deploy --app shop --adopt {_fleet.Write("pg.container", ContainerText("db", "data"))}");

        output.Says("shop-pg.service gets the empty volume:shop-data, and not volume:data of db.service");
    }

    [Theory]
    [InlineData("")]
    [InlineData("MachineID=m1")]
    public void A_rename_to_a_unit_that_exists_says_to_destroy_that_first_and_the_advice_works(string tie)
    {
        Type(Deploy(("db", Database(tie)), ("pg", Database(tie, directory: "old"))));

        _fleet.Expect(1, Deploy(("pg", Database(tie)))).Says("only a new unit can do that, so destroy shop-pg.service first");
        Type("destroy shop-pg", Deploy(("pg", Database(tie))));

        Assert.Equal(("shop-pg.service", "db"), (_fleet.Data.Uses[^1].Unit, Path.GetFileName(_fleet.Data.Uses[^1].Data)));
    }

    [Theory]
    [InlineData("MachineOf=shop-db.service", false)]
    [InlineData("MachineID=m1", true)]
    public void A_service_shares_data_on_purpose_if_it_names_the_owner_or_that_keeps_its_file(string tie, bool keepsFile)
    {
        var owner = ("db", Database("MachineID=m1"));
        Type(Deploy(owner, ("pg", Database("MachineID=m1", directory: "old"))));

        string deploy = keepsFile ? Deploy(owner, ("pg", Database(tie))) : Deploy(("pg", Database(tie)));
        Type($"{deploy} --abandon state:old");

        Assert.Equal(("shop-pg.service", "db"), (_fleet.Data.Uses[^1].Unit, Path.GetFileName(_fleet.Data.Uses[^1].Data)));
        Assert.Equal(TargetState.Launched, _fleet.Registry.Jobs["shop-db.service"].TargetState);
    }

    [Fact]
    public void A_surplus_instance_that_would_lose_its_machine_is_named_and_the_advice_works()
    {
        var peer = ("peer", Text("peer"));

        // Of two units that conflict, the later one leaves.
        Type(Deploy(peer, ("web@", Text("v1", "MachineOf=peer.service\nInstances=1"))));
        Type(Deploy(peer, ("web@", Text("v1", "MachineOf=peer.service\nInstances=2"))));
        string release = Deploy(peer, ("web@", Text("v2", "Conflicts=%p@*\nInstances=1")));

        _fleet.Expect(1, release).Says("It would be removed only at the end, so destroy shop-web@2.service first");
        Type("destroy shop-web@2", release);

        Assert.Equal("shop-peer=peer shop-web@1=v2", _fleet.Programs());
    }

    [Fact]
    public void A_socket_beside_its_started_service_is_replaced_after_the_advised_stop()
    {
        var service = ("report", Text("daemon"));
        Type(Deploy(service, ("report.socket", "[Socket]\nListenStream=/run/a\n")), "start shop-report.service");
        string release = Deploy(service, ("report.socket", "[Socket]\nListenStream=/run/b\n"));

        _fleet.Expect(1, release).Says("or run 'fleetctl stop shop-report.service'");
        Type("stop shop-report.service");

        _fleet.Type(release).Says("Replaced shop-report.socket");
    }

    private static string Database(string more = "", string directory = "db", string sticky = "true") =>
        Text("db", $"Sticky={sticky}\n{more}", $"StateDirectory={directory}\n");

    private string Deploy(params (string, string)[] files) => $"deploy --timeout 40s --app shop --prune {_fleet.Folder(files)}";

    /// <summary>A deployed unit is strict, so it can have begun a second copy only before, as under an earlier release.</summary>
    private void MakeSecondCopy(params string[] then)
    {
        string start = $"start {_fleet.Write("shop-db.service", Database())}";
        Data.DataFleet.Type(_fleet, start, "drain m1", "unload shop-db", "start shop-db", "undrain m1");
        Data.DataFleet.Type(_fleet, then);
        _fleet.Do(cancel => _fleet.User.SetOwnerAsync(["shop-db.service"], "shop", cancel));
        _fleet.Pass(3);
        Assert.Equal("state:db/m1/current state:db/m2/begun-empty", Data.DataFleet.Copies(_fleet));
    }

    private void Type(params string[] lines) => Array.ForEach(lines, line => _fleet.Type(line));
}
