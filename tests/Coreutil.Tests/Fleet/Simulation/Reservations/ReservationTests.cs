using Coreutil.Tests.Fleet.Simulation.Applications;
using Coreutil.Tests.Fleet.Simulation.Apps;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Reservations;

// docs/reference/reservations.md
public sealed class ReservationTests : IDisposable
{
    private const string Route = "Port=auto\nRoute=http://a.test";

    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void No_instance_joins_a_service_that_is_being_pruned()
    {
        _fleet.Type(_fleet.Deploy("a", ("old@", Text("v1", $"{Route}\nInstances=1"))));
        _fleet.Hold(_fleet.Deploy("a", ("new@", Text("v2", $"{Route}\nInstances=1"))));

        _fleet.Waits("scale a-old@ 2", "deployment 2");
    }

    [Fact]
    public void Destroying_the_instance_under_test_is_no_pass()
    {
        _fleet.Type(_fleet.Deploy("a", ("w@", Text("v1", "Instances=2"))));
        _fleet.Hold(_fleet.Deploy("a", ("w@", Text("v2", "Instances=2"))));
        _fleet.Type("destroy a-w@1");
        _fleet.Pass(30);

        Assert.Matches("^a-w@2/m./v1$", _fleet.Running);
        Assert.Matches("somebody has destroyed", _fleet.Progress.Failure);
    }

    [Fact]
    public void Production_repairs_itself_while_a_preview_deploys()
    {
        StartProduction();
        _fleet.Hold(_fleet.Deploy("pr", ("web", Text("v9", "Memory=10M"))));

        _fleet.Proceeds(Production("v2"));
        _fleet.Proceeds("rollback --app prod");
        _fleet.Proceeds("data restore prod-db");
        _fleet.Proceeds($"secret set key {_fleet.Write("value", "two")}");
        _fleet.Proceeds("secret rm spare");
        _fleet.Proceeds($"drain {_fleet.MachineOf("prod-web").Id}");

        Assert.Equal("pr", Assert.Single(_fleet.Registry.OpenDeployments).Plan.App);
        Assert.Empty(_fleet.Registry.Tickets);
        _fleet.Type("status").Says("Earlier deployment: 2 running");
    }

    [Fact]
    [SlowTest]
    public void A_move_of_data_holds_only_its_application_and_its_destination()
    {
        StartProduction();
        _fleet.Vault.Pause = TimeSpan.FromMinutes(3);
        var move = _fleet.Begin("data move prod-db m3");
        _fleet.Pass(5);

        _fleet.Proceeds(_fleet.Deploy("blog", ("web", Text("v1"))));
        var drain = _fleet.Waits("drain m3", "has reserved the machine m3");
        var deploy = _fleet.Waits(Production("v2"), "'fleetctl data abort prod-db.service' aborts it");

        Assert.Equal([0, 0, 0], [_fleet.End(move), _fleet.End(drain), _fleet.End(deploy)]);
    }

    [Fact]
    public void Ten_applications_that_begin_at_once_run_together()
    {
        var all = Enumerable.Range(1, 10).Select(number => _fleet.Begin(_fleet.Deploy($"a{number}", ("web", Text("v1"))))).ToList();

        _fleet.Until(() => _fleet.Registry.OpenDeployments.Count() == 10);
        Assert.All(all, one => Assert.Equal(0, _fleet.End(one)));
    }

    [Fact]
    public void Waiting_commands_keep_their_order_and_a_later_one_does_not_overtake()
    {
        StartProduction();
        _fleet.Hold(Production("v2"));
        var third = _fleet.Waits(Production("v3"), "Waiting for the end of deployment 2 of prod.");
        var secret = _fleet.Waits($"secret set key {_fleet.Write("value", "two")} spare {_fleet.Write("other", "two")}", "deployment 2");
        var blog = _fleet.Waits(_fleet.Deploy("blog", ("web", Text("v1", "Credential=spare"))), "behind a change of the secret");
        var fourth = _fleet.Waits(Production("v4"), "deployment 2");

        _fleet.Paste(blog.Screen.Error, "rollback --abort");

        Assert.All([third, secret, blog, fourth], one => Assert.Equal(0, _fleet.End(one)));
        Assert.Equal("key", _fleet.Registry.Deployments[4].Plan.Secret?.To.Name);
        _fleet.Programs().Says("prod-web=v4");
    }

    [Fact]
    public void A_client_that_has_gone_loses_its_place_and_changes_nothing()
    {
        _fleet.Hold(_fleet.Deploy("a", ("web", Text("v1"))));
        using var interrupt = new CancellationTokenSource();
        _fleet.Begin(_fleet.Deploy("a", ("web", Text("gone"))), interrupt.Token);
        _fleet.Pass(2);
        _fleet.Do(interrupt.Cancel);

        _fleet.Proceeds("rollback --app a");
        _fleet.Type(_fleet.Deploy("a", ("web", Text("v2"))));
        Assert.Equal(2, _fleet.Registry.Deployments.Count);
    }

    [Theory]
    [SlowTest]
    [InlineData("Sticky=true", "StateDirectory=db\n", "data state:db")]
    [InlineData("Sticky=true", "StateDirectory=db/inner\n", "data state:db")]
    [InlineData(Route, "", "route a.test")]
    public void No_start_takes_what_a_later_step_needs(string demands, string settings, string resource)
    {
        var database = ("db", Text("db", "Sticky=strict", "StateDirectory=db\n"));
        var deploy = _fleet.Begin(_fleet.Deploy("a", ("job", Text("long", "Once=true")), database, ("web", Text("web", Route))));
        _fleet.Until(() => _fleet.Runs.Count == 1);

        var start = _fleet.Waits($"start {_fleet.Files(("thief", Text("thief", demands, settings)))}", resource);

        Assert.Equal([0, 1], [_fleet.End(deploy), _fleet.End(start)]);
        Assert.Empty(_fleet.RunsOf("thief"));
    }

    [Fact]
    public void No_start_takes_the_room_of_a_unit_that_a_later_step_creates()
    {
        const string Large = "Memory=900M\nMachineID=m1";
        var deploy = _fleet.Begin(_fleet.Deploy("a", ("job", Text("long", "Once=true")), ("web", Text("web", Large))));
        _fleet.Until(() => _fleet.Runs.Count == 1);

        _fleet.Proceeds($"start {_fleet.Files(("small", Text("small", "Memory=10M\nMachineID=m1")))}");
        _fleet.Waits($"start {_fleet.Files(("thief", Text("thief", Large)))}", "memory");

        Assert.Equal(0, _fleet.End(deploy));
    }

    [Theory]
    [InlineData(Route, Route, "route a.test")]
    [InlineData("Memory=900M\nMachineID=m1", "Memory=900M\nMachineID=m1", "memory")]
    public void No_start_takes_what_the_restore_needs(string old, string wanted, string resource)
    {
        _fleet.Type(_fleet.Deploy("a", ("web", Text("v1", old))));
        _fleet.Hold(_fleet.Deploy("a", ("web", Text("v2"))));

        _fleet.Waits($"start {_fleet.Files(("thief", Text("thief", wanted)))}", resource);

        _fleet.Type("rollback --app a");
        Assert.Equal("a-web=v1", _fleet.Programs());
    }

    [Theory]
    [InlineData("scale a-web 3")]
    [InlineData("start a-web@7")]
    [InlineData("stop a-web@1")]
    [InlineData("unload a-web@1")]
    [InlineData("destroy --app a")]
    public void A_command_that_takes_nothing_from_a_deployment_does_not_wait(string line)
    {
        _fleet.Type(_fleet.Deploy("a", ("web@", Text("v1", $"Instances=2\n{Route}"))));
        _fleet.Hold(_fleet.Deploy("a", ("web@", Text("v2", $"Instances=2\n{Route}"))));

        _fleet.Proceeds(line);
    }

    [Theory]
    [InlineData("destroy --app a", "a-api.service was destroyed meanwhile")]
    [InlineData("start a-web", "a-web.service (started meanwhile")]
    [InlineData("stop a-worker", "a-worker.service (only loaded, so not tested")]
    public void A_deployment_reports_what_another_user_has_done(string line, string report)
    {
        _fleet.Release(("api", Text("v1")), ("web", Text("v1")), ("worker", Text("w1")));
        _fleet.Type("unload a-web");
        var deploy = _fleet.Begin($"{_fleet.Deploy("a", ("api", Text("v2")), ("web", Text("v2")), ("worker", Text("w2")))} --wait 1m");
        _fleet.Pass(10);

        _fleet.Proceeds(line);

        _fleet.End(deploy);
        (deploy.Screen.Output + deploy.Screen.Error).Says(report);
    }

    [Theory]
    [InlineData("stop a-web@1", 1, "a-web@2=v1 a-web@3=v1")]
    [InlineData("unload a-web@1", 1, "a-web@2=v1 a-web@3=v1")]
    [InlineData("stop a-web@2", 0, "a-web@1=v2 a-web@3=v2")]
    public void The_stop_of_the_only_instance_that_tests_a_file_is_no_pass(string line, int code, string programs)
    {
        _fleet.Release(("web@", Text("v1", "Instances=3")));
        var deploy = _fleet.Begin($"{_fleet.Deploy("a", ("web@", Text("v2", "Instances=3")))} --wait 30s");
        _fleet.Pass(10);

        _fleet.Proceeds(line);

        Assert.Equal((code, programs), (_fleet.End(deploy), _fleet.Programs()));
    }

    [Fact]
    public void A_choice_that_has_waited_for_a_rename_does_not_empty_the_heir()
    {
        string database = Text("db", "Sticky=true", "StateDirectory=db\n");
        _fleet.Release(("db", database));
        _fleet.Release(("pg", database));
        _fleet.Begin("rollback --app a --wait 1m");
        _fleet.Pass(10);

        _fleet.Expect(1, "data use --empty a-pg.service").Says("is the data of a-db.service");
    }

    [Fact]
    public void A_run_of_a_renamed_service_is_no_second_writer()
    {
        _fleet.Release(("db", Text("v1", "Sticky=true", "StateDirectory=db\n")));
        _fleet.Hold(_fleet.Deploy("a", ("pg", Text("v2", "Sticky=true", "StateDirectory=db\n"))));

        _fleet.Expect(1, "run a-db").Says("a second copy on the same data");
    }

    [Fact]
    public void No_warning_advises_a_copy_that_one_of_its_units_cannot_reach()
    {
        const string Directory = "StateDirectory=db\n";
        _fleet.Start(Text("db", "Sticky=true", Directory), "a-db");
        _fleet.Start(Text("dump", "Once=true\nMachineID=m1", $"Type=oneshot\n{Directory}"), "a-dump");

        string text = Data.DataFleet.Type(_fleet, "drain m1", "unload a-db", "start a-db", "status");

        text.Says("a-db.service started empty on m2");
        Assert.DoesNotContain("fleetctl data use", text, StringComparison.Ordinal);
    }

    [Fact]
    public void An_abort_names_the_change_of_a_shared_secret()
    {
        StartProduction();
        _fleet.Release(("web", Text("v1", "Credential=key")));
        _fleet.Hold($"secret set key {_fleet.Write("value", "two")}");

        string refusal = _fleet.Expect(1, "rollback --abort --app a");

        _fleet.Paste(refusal, "rollback").Says("The old version is restored");
    }

    [Fact]
    public void The_rollback_of_a_secret_waits_for_that_secret_and_not_for_the_application_of_a_new_job()
    {
        _fleet.Type($"secret set key {_fleet.Write("value", "one")}");
        _fleet.Type(_fleet.Deploy("a", ("db", Text("db")), ("web", Text("v1", "Credential=key"))));
        _fleet.Type($"secret set key {_fleet.Write("value", "two")}");
        _fleet.Type("destroy a-web");
        _fleet.Hold(_fleet.Deploy("b", ("job", Text("true", "Once=true\nCredential=key", "Type=oneshot\n")), ("web", Text("v1"))));

        _fleet.Waits("rollback --app a", "has reserved the secret key");
    }

    [Fact]
    public void A_rollback_succeeds_although_a_returning_instance_has_no_room()
    {
        _fleet.Release(("web@", Text("v1", "Instances=3\nConflicts=web@*")));
        _fleet.Release(("web@", Text("v2", "Instances=2\nConflicts=web@*")));
        _fleet.Type("drain m3");

        _fleet.Type("rollback --app a");

        Assert.Equal("a-web@1=v1 a-web@2=v1", _fleet.Programs());
    }

    [Fact]
    public void A_restore_does_not_wait_for_the_failed_job_beside_a_database()
    {
        const string Job = "Once=true\nMachineOf=db.service";
        _fleet.Release(("db", Text("v1")), ("job", Text("v1", Job, "Type=oneshot\n")));

        string next = _fleet.Deploy("a", ("db", Text("v2")), ("job", Text("false", Job, "Type=oneshot\n")));

        _fleet.Expect(1, next).Says("The old version is restored");
    }

    [Fact]
    public void A_surplus_job_without_a_machine_does_not_fail_the_deployment_that_removes_it()
    {
        _fleet.Release(("db", Text("db")), ("job@", Text("v1", "Once=true\nInstances=1\nMachineOf=db.service", "Type=oneshot\n")));
        Data.DataFleet.Type(_fleet, "destroy a-db", "start --no-block a-job@2");

        _fleet.Release(("job@", Text("v2", "Once=true\nInstances=1", "Type=oneshot\n")));

        Assert.DoesNotContain("a-job@2.service", _fleet.Registry.Jobs.Keys);
    }

    [Theory]
    [InlineData("deploy --app a", "deploy --app b", Route)]
    [InlineData("deploy --app a", "start", Route)]
    [InlineData("start", "start", Route)]
    [InlineData("start", "start", "Connect=db-%p:15432")]
    public void Of_two_commands_at_the_same_moment_only_one_gets_an_address(string first, string second, string address)
    {
        string[] lines = [$"{first} {_fleet.Files(("one", Text("v", address)))}", $"{second} {_fleet.Files(("two", Text("v", address)))}"];
        _fleet.ReadDelay = TimeSpan.FromMilliseconds(100);

        var commands = Array.ConvertAll(lines, line => _fleet.Begin(line));

        Assert.Equal([0, 1], commands.Select(_fleet.End).Order());
        Assert.Single(_fleet.Registry.Jobs);
    }

    [Theory]
    [InlineData("rebalance")]
    [InlineData("data use --empty db")]
    public void Units_do_not_move_away_under_their_deployment(string line)
    {
        string database = Text("db", "Sticky=true", "StateDirectory=db\n");
        _fleet.StartOn("m1", Text("v1"), "web@1", "web@2");
        _fleet.Start(database, "db");
        _fleet.Hold($"deploy {_fleet.Files(("web@", Text("v2")), ("db", database))}");

        var move = _fleet.Waits(line, "Waiting for the end of deployment 1.");

        _fleet.Paste(move.Screen.Error, "rollback --abort");
        Assert.Equal(0, _fleet.End(move));
    }

    [Fact]
    public void An_abort_never_undoes_a_release_that_has_ended()
    {
        _fleet.Release(("web", Text("v1")));
        _fleet.Release(("web", Text("v2")));

        string refusal = _fleet.Expect(1, "rollback --abort --app a");

        Assert.Equal("a-web=v2", _fleet.Programs());
        _fleet.Paste(refusal, "rollback");
        Assert.Equal("a-web=v1", _fleet.Programs());
    }

    [Theory]
    [InlineData("db", true, 0)]
    [InlineData("db", false, 0)]
    [InlineData("pg", true, 1)]
    public void A_rollback_does_not_wait_for_a_lost_machine(string newName, bool isUnderWay, int code)
    {
        _fleet.Release(("db", Text("v1", "Sticky=true\nMachineID=m2", "StateDirectory=db\n")));
        string next = _fleet.Deploy("a", (newName, Text("v2", "Sticky=true\nMachineID=m2", "StateDirectory=db\n")));
        _fleet.Begin(isUnderWay ? $"{next} --wait 1h" : next);
        _fleet.Pass(30);
        _fleet.Do(_fleet.Machines[1].LosePower);
        _fleet.Pass(40);
        var begun = _fleet.Now;

        _fleet.Expect(code, "rollback --app a");

        Assert.InRange((_fleet.Now - begun).TotalSeconds, 0, 20);
        _fleet.Registry.Jobs["a-db.service"].Unit.Text.Says("v1");
    }

    private void StartProduction()
    {
        _fleet.Type($"secret set vault {_fleet.WriteVault()} key {_fleet.Write("value", "one")} spare {_fleet.Write("other", "one")}");
        _fleet.Type(Production("v1"));
        _fleet.Type("data backup prod-db");
    }

    private string Production(string version) => _fleet.Deploy(
        "prod", ("db", Text("db", "Backup=vault", "StateDirectory=db\n")), ("web", Text(version, "Credential=key\nMemory=10M")));
}
