using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.Simulation.SimulatedHost;

namespace Coreutil.Tests.Fleet.Simulation;

// fleetd(8), Services that come back.
public sealed class RetryTests : IDisposable
{
    private const string Always = "Restart=always\n";
    private const string NeedsDocker = "[Unit]\nRequires=docker.service\n";
    private const string App = "app.service";
    private readonly ScriptedFleet _fleet = new();

    public RetryTests() => _fleet.Do(Host.InstallDocker);

    private SimulatedHost Host => _fleet.Machines[0].Host;

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public void A_service_waits_for_its_stopped_dependency_and_comes_back_each_time()
    {
        Start(Always + NeedsDocker);
        for (int round = 0; round < 2; round++)
        {
            _fleet.Do(() => Host.StopByHand(Dockerd));
            _fleet.Pass(150);
            Assert.False(Host.IsRunning(Dockerd));
            _fleet.Why(App).Says("needs docker.service, and is started again when that is back");

            _fleet.RestartFleetd(_fleet.Machines[0]);
            _fleet.Do(() => Host.StartByHand(Dockerd));
            _fleet.Until(() => Host.IsRunning(App));
        }
    }

    [Theory]
    [InlineData(Always, true)]
    [InlineData("Restart=on-failure\n", false)]
    public void A_service_stays_down_after_its_own_stop_or_with_another_policy(string policy, bool isStopped)
    {
        Start(policy + NeedsDocker);
        _fleet.Do(() => Host.StopByHand(isStopped ? App : Dockerd));
        _fleet.Do(() => Host.StopByHand(Dockerd));
        _fleet.Do(() => Host.StartByHand(Dockerd));
        _fleet.Pass(150);

        Assert.Single(_fleet.RunsOf(App));
    }

    [Fact]
    public void The_pauses_after_the_start_limit_grow_and_begin_anew_after_a_recovery()
    {
        Host.Poison = "/bin/v";
        Start(Always);
        _fleet.Until(() => _fleet.RunsOf(App).Length == 7);
        var runs = _fleet.RunsOf(App);
        Assert.Equal([1, 2, 4, 8, 12, 12], runs.Zip(runs.Skip(1), (one, next) => (int)(next.Time - one.Time).TotalSeconds / 10));

        Host.Poison = "none";
        _fleet.Pass(300);
        Host.Poison = "/bin/v";
        _fleet.Do(() => Host.Crash(App));
        _fleet.Until(() => !Host.IsRunning(App));
        _fleet.Pass(3);
        _fleet.Why(App).Says("has failed too often, and is started again after a pause of 10s");
    }

    [Fact]
    public void A_start_limit_of_the_file_holds()
    {
        Host.Poison = "/bin/v";
        Start($"{Always}StartLimitBurst=5\n");
        _fleet.Pass(150);

        Assert.Single(_fleet.RunsOf(App));
    }

    [Theory]
    [InlineData("start", Always, true)]
    [InlineData("load", "Type=oneshot\n", true)]
    [InlineData("start", "Type=oneshot\n", false)]
    public void A_start_that_has_failed_for_its_dependency_is_repeated_but_no_migration(string verb, string settings, bool comesBack)
    {
        Host.Poison = "/bin/db";
        _fleet.Type($"{verb} --no-block {_fleet.Files(("db", Text("db", "MachineID=m1", settings)))}");
        Start($"{Always}[Unit]\nRequires=db.service\n");
        Assert.Empty(_fleet.RunsOf(App));

        Host.Poison = "none";
        _fleet.Pass(150);

        Assert.Equal(comesBack, Host.IsRunning(App));
    }

    [Fact]
    public void A_service_at_the_start_limit_still_moves()
    {
        Host.Poison = "/bin/v";
        _fleet.StartOn("m1", Text("v", "MoveAfterRestarts=100", Always), "app");
        _fleet.Pass(60);

        Assert.Equal("app/m2/v", _fleet.Running);
    }

    [Fact]
    public void A_new_version_at_the_start_limit_still_fails_its_deployment()
    {
        Start(Always);

        _fleet.Deploy("app", Text("false", "MachineID=m1", Always));

        Assert.Equal((OperationPhase.Restored, "app/m1/v"), (_fleet.Finish(), _fleet.Running));
    }

    private void Start(string settings) => _fleet.Start(Text("v", "MachineID=m1", settings), "app");
}
