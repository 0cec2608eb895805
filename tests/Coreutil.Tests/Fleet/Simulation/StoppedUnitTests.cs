using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// fleetctl(1), stop.
public sealed class StoppedUnitTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    private SimulatedMachine Machine => _fleet.MachineOf("app");

    private (bool App, bool Side) Running => (Machine.Host.IsRunning("app.service"), Machine.Host.IsRunning("side.service"));

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [SlowTest]
    [InlineData("BindsTo", false)]
    [InlineData("Requires", false)]
    [InlineData("Wants", true)]
    public void No_restart_move_or_deployment_starts_a_stopped_unit(string setting, bool sideRuns)
    {
        Begin("start", setting);
        _fleet.Type("stop app");
        Action[] events =
        [
            () => _fleet.Expect(sideRuns ? 0 : 1, "restart side"),
            () => _fleet.Do(cancel => Machine.Fleetd!.Agent.RestartAsync("side.service", cancel)),
            () => _fleet.Type($"drain {Machine.Id}"),
            () => _fleet.RestartFleetd(Machine),
            () => _fleet.Do(Machine.LosePower),
            () => _fleet.Reboot(Machine),
            () => _fleet.Deploy(("app", Text("w")), ("side", Side("w", setting))),
        ];
        foreach (var happen in events)
        {
            happen();
            _fleet.Pass(120);
            Assert.Equal((false, sideRuns), Running);
        }

        Assert.Single(_fleet.RunsOf("app"));
        Assert.Equal(OperationPhase.Done, _fleet.Finish());
        _fleet.Type("start app");
        _fleet.Until(() => Running == (true, true));
    }

    [Fact]
    public void A_unit_that_is_only_loaded_is_started_by_the_one_that_needs_it()
    {
        Begin("load", "Requires");

        _fleet.Type("load app");
        _fleet.Type($"drain {Machine.Id}");
        _fleet.RestartFleetd(Machine);
        _fleet.Pass(30);

        Assert.Equal((true, true), Running);
    }

    [Theory]
    [InlineData("Requires")]
    [InlineData("Wants")]
    public void A_users_start_of_a_unit_also_starts_the_stopped_one_that_it_needs(string setting)
    {
        Begin("start", setting);
        _fleet.Type("stop app side");

        _fleet.Type("start side");

        Assert.Equal((true, true), Running);
    }

    [Fact]
    public void Each_stop_ends_a_loaded_unit_once()
    {
        Begin("load", "Requires");
        for (int round = 0; round < 2; round++)
        {
            _fleet.Type("stop app").Says("Successfully stopped units [app.service]");
            Assert.False(Running.App);

            _fleet.Do(() => Machine.Host.StartByHand("app.service"));
            _fleet.RestartFleetd(Machine);
            _fleet.Pass(30);
            Assert.True(Running.App);
        }
    }

    [Fact]
    public void A_mark_that_an_older_machine_has_left_at_a_start_does_not_count()
    {
        Begin("start", "BindsTo");
        _fleet.Type("stop app");
        _fleet.Restore(_fleet.Paths.TargetState("app.service"), "launched");
        _fleet.Pass(15);

        _fleet.Type("restart app");
        _fleet.Type("restart side");

        Assert.Equal((true, true), Running);
    }

    [Fact]
    public void A_stopped_unit_that_wants_its_own_sidekick_keeps_its_file()
    {
        string text = Text("v", settings: "[Unit]\nWants=side.service\n");
        _fleet.Type($"start {_fleet.Files(("app", text), ("side", Side("v", "BindsTo")))}");
        string loaded = _fleet.Find("app")!.Loaded;

        _fleet.Type("stop app");

        Assert.Equal(loaded, _fleet.Find("app")!.Loaded);
    }

    [Theory]
    [InlineData("BindsTo")]
    [InlineData("Wants")]
    public void A_stop_holds_that_comes_between_the_load_and_the_start_on_the_next_machine(string setting)
    {
        Begin("start", setting);
        var slowWrites = new TaskCompletionSource();
        string state = _fleet.Paths.State("side.service", "m2");
        _fleet.Store.Writing = (key, _) => key == state ? slowWrites.Task : Task.CompletedTask;
        _fleet.Do(Machine.LosePower);
        _fleet.Until(() => _fleet.Machines[1].Host.Units.Count == 2);
        Assert.Equal((false, false), Running);

        _fleet.Type("stop --no-block app");
        _fleet.Do(slowWrites.SetResult);
        _fleet.Pass(30);

        Assert.Single(_fleet.RunsOf("app"));
    }

    private static string Side(string program, string setting) =>
        Text(program, "MachineOf=app.service", $"Restart=always\n[Unit]\n{setting}=app.service\n");

    private void Begin(string verb, string setting)
    {
        _fleet.Type($"{verb} {_fleet.Files(("app", Text("v")))}");
        _fleet.Type($"start {_fleet.Files(("side", Side("v", setting)))}");
        _fleet.Pass(5);
    }
}
