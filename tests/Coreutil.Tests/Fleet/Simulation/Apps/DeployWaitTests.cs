using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

// docs/reference/operations.md, "Waiting".
public sealed class DeployWaitTests : IDisposable
{
    private const string Routed = "Port=auto\nCheck=/\nRoute=http://a.test\n";
    private const string OnFailure = "Restart=on-failure\n";
    private const string AfterDatabase = "Restart=always\n[Unit]\nAfter=db.service\n";
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [SlowTest]
    [InlineData("DeployTimeoutSec=30", "", "30s")]
    [InlineData("DeployTimeoutSec=30\nSurge=true", "", "30s")]
    [InlineData("DeployTimeoutSec=8min", "", "8m0s")]
    [InlineData("DeployTimeoutSec=30", "--timeout 40s", "40s")]
    public void The_file_sets_the_timeout_unless_the_command_does(string setting, string option, string timeout)
    {
        _fleet.Type(Deploy(Text("v1", Routed)));

        _fleet.Expect(1, $"{Deploy(Text("sick", Routed + setting))} {option}").Says($"(after {timeout}). Restoring");
    }

    [Fact]
    public void The_failing_check_and_the_outage_show_long_before_the_timeout()
    {
        _fleet.Type(Deploy(Text("v1", Routed)));
        var (exit, screen) = _fleet.Begin(Deploy(Text("sick", Routed)));
        _fleet.Pass(30);

        Assert.Matches("Not healthy yet: web.service .*status 500", screen.Error);
        screen.Error.Says("http://a.test is down");
        _fleet.Type("rollback");
        _fleet.Until(() => exit.IsCompleted);
        screen.Error.Says("http://a.test is no longer down");
    }

    [Fact]
    public void A_new_service_may_restart_until_its_dependency_listens()
    {
        BeginWithDatabase();
        _fleet.Machines[0].Host.Poison = "client";
        _fleet.Pass(25);
        _fleet.Machines[0].Host.Poison = "/bin/false";

        Assert.Equal(OperationPhase.Done, _fleet.Finish());
        Assert.True(_fleet.RunsOf("web").Length > 1);
    }

    [Fact]
    public void A_new_container_may_restart_until_the_database_that_follows_it_listens()
    {
        string database = _fleet.Files(("db", Text("db", "MachineOf=web.service")));
        _fleet.Machines[0].Host.Poison = "client";
        _fleet.Begin($"{DeployContainer("client", "Restart=always")} {database}");
        _fleet.Pass(25);
        _fleet.Machines[0].Host.Poison = "/bin/false";

        Assert.Equal(OperationPhase.Done, _fleet.Finish());
        Assert.True(_fleet.RunsOf("web").Length > 1);
    }

    [Theory]
    [SlowTest]
    [InlineData("web", "db2", "", 10, OperationPhase.Done)]
    [InlineData("web", "db2", "", 11, OperationPhase.Restored)]
    [InlineData("web", "db2", "Port=5432", 1, OperationPhase.Restored)]
    [InlineData("web", "db1", "", 1, OperationPhase.Restored)]
    [InlineData("web@surge", "db2", "", 10, OperationPhase.Done)]
    [InlineData("web@surge", "db2", "", 11, OperationPhase.Restored)]
    public void A_changed_service_may_restart_ten_times_after_a_changed_database_without_a_check(
        string unit, string database, string check, int crashes, OperationPhase end)
    {
        string surge = unit == "web" ? "" : "Surge=true";
        _fleet.Type(DeployBoth("db1", "v1", surge, check));
        int earlier = _fleet.RunsOf(unit).Length;
        _fleet.Begin(DeployBoth(database, "v2", surge, check));
        _fleet.Until(() => _fleet.RunsOf(unit).Length > earlier);
        _fleet.Pass(2);
        for (int crash = 0; crash < crashes; crash++)
        {
            _fleet.Do(() => _fleet.Machines[0].Host.Crash($"{unit}.service"));
            _fleet.Pass(9);
        }

        Assert.Equal(end, _fleet.Finish());
    }

    // Docker 20.10 reports "exited" and "unhealthy" although no check has failed.
    [Theory]
    [InlineData("exited", 0, false)]
    [InlineData("exited", 1, false)]
    [InlineData("running", 0, true)]
    [InlineData("running", 1, true)]
    public void Only_a_running_container_fails_by_being_unhealthy(string status, int restarts, bool fails)
    {
        _fleet.Type(DeployContainer("v1", "Restart=always"));
        var state = ClusterState.Of(_fleet.Registry);
        var job = state.Jobs["web.service"];
        var seen = state.States[job.Name]["m1"] with
        {
            State = new("loaded", "active", "running") { Restarts = restarts },
            Container = new("web", status, "unhealthy", 0, []),
            Trouble = "is not healthy",
        };
        state = state with { States = state.States.SetItem(job.Name, state.States[job.Name].SetItem("m1", seen)) };

        Assert.Equal(fails, Readiness.FindFailure(state, job, "m1") is not null && !Readiness.IsRetried(state, job, "m1"));
    }

    [Fact]
    public void A_service_that_keeps_ending_does_not_fill_the_screen()
    {
        _fleet.Start(Text("v1"), "db");

        string[] lines = _fleet.Expect(1, Deploy(Text("false", settings: AfterDatabase))).Split('\n');

        Assert.Single(lines, "Still waiting: web.service is failed (failed)");
    }

    [Fact]
    public void A_changed_service_fails_at_its_start_limit()
    {
        _fleet.Type(DeployBoth("db1", "v1"));

        Assert.InRange(SecondsOf(DeployBoth("db2", "false"), code: 1), 0, 60);
    }

    [Fact]
    public void A_new_service_that_keeps_ending_fails_at_the_timeout()
    {
        BeginWithDatabase();
        _fleet.Until(() => _fleet.RunsOf("web").Length > 0);
        while (_fleet.Progress.Phase == OperationPhase.Running)
        {
            _fleet.Do(() => _fleet.Machines[0].Host.Crash("web.service"));
            _fleet.Pass(12);
        }

        Assert.Equal(OperationPhase.Restored, _fleet.Finish());
        _fleet.Progress.Failure!.Says("(after 1m0s)");
    }

    [Theory]
    [InlineData(true, AfterDatabase)]
    [InlineData(false, "Restart=always\n")]
    public void A_restart_fails_a_changed_service_and_one_that_needs_nothing_at_once(bool isPresent, string settings)
    {
        _fleet.Start(Text("v1"), isPresent ? ["db", "web"] : ["db"]);

        Assert.InRange(SecondsOf(Deploy(Text("false", settings: settings)), code: 1), 0, 30);
    }

    [Theory]
    [InlineData(OnFailure)]
    [InlineData("Restart=no")]
    public void A_seeding_container_may_end(string settings)
    {
        _fleet.Type(DeployContainer("exits", settings)).Says("it has ended with success");
        _fleet.Type(DeployContainer("exits", settings)).Says("Nothing to do");
        _fleet.Type(DeployContainer("exits2", settings));

        Assert.Equal(2, _fleet.RunsOf("web").Length);
    }

    [Theory]
    [InlineData($"{OnFailure}[X-Fleet]\n{Routed}")]
    [InlineData($"{OnFailure}[Container]\nHealthCmd=true")]
    [InlineData($"{OnFailure}[Container]\nPublishPort=0.0.0.0:81:80")]
    [InlineData("")]
    public void A_server_may_not_end(string settings) => _fleet.Expect(1, DeployContainer("exits", settings)).Says("has ended");

    [Fact]
    public void A_program_outside_a_container_may_not_end() =>
        _fleet.Expect(1, Deploy(Text("exits", settings: OnFailure))).Says("has ended");

    [Fact]
    public void The_successor_of_a_running_container_may_not_end()
    {
        _fleet.Type(DeployContainer("v1", OnFailure));

        _fleet.Expect(1, DeployContainer("exits", OnFailure)).Says("has ended");
    }

    [Theory]
    [SlowTest]
    [InlineData("restart --wait 5s w@1", 1)]
    [InlineData("scale --wait 5s FILE 2", 1)]
    [InlineData("drain --surge m1", 1)]
    [InlineData("deploy --surge FILE", 2)]
    public void Each_observation_includes_a_further_check(string command, int observations)
    {
        const string Rare = Routed + "CheckIntervalSec=60";
        _fleet.Start(Text("v1", Rare), "w@1");

        double seconds = SecondsOf(command.Replace("FILE", _fleet.Files(("w@", Text("v2", Rare))), StringComparison.Ordinal));

        Assert.InRange(seconds - (60 * observations), 3, 50);
    }

    private string Deploy(string text) => $"deploy {_fleet.Files(("web", text))}";

    private string DeployContainer(string program, string settings) =>
        $"deploy {_fleet.Write("web.container", $"{ContainerText(program, "data")}[Service]\n{settings}\n")}";

    private string DeployBoth(string database, string program, string ofWeb = "", string ofDatabase = "")
    {
        string web = Text(program, $"MachineID=m1\n{ofWeb}", AfterDatabase);
        return $"{Deploy(web)} {_fleet.Write("db.container", ContainerText(database, "data", ofDatabase))}";
    }

    private void BeginWithDatabase() => _fleet.Deploy(("db", Text("db")), ("web", Text("client", "MachineID=m1", AfterDatabase)));

    private double SecondsOf(string line, int code = 0)
    {
        var begin = _fleet.Now;
        _fleet.Expect(code, line);
        return (_fleet.Now - begin).TotalSeconds;
    }
}
