using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Fleet.Simulation;

// fleetd(8), STOPPING UNITS: the units that stop together with another one.
public sealed class SidekickTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public SidekickTests()
    {
        _fleet.Start(Text("v"), "app");
        _fleet.Start(Text("v", "MachineOf=app.service", "[Unit]\nBindsTo=app.service\n"), "side");
    }

    private SimulatedMachine Machine => _fleet.Machines[0];

    private PublishedState Sidekick => _fleet.Registry.StatesOf("side.service").Single();

    public void Dispose() => _fleet.Dispose();

    [Theory]
    [InlineData(false, "app/m1/w side/m1/v")]
    [InlineData(true, "app/m1/v side/m1/v")]
    public void A_sidekick_starts_again_although_fleetd_ends_during_the_stop_of_its_unit(bool isRestart, string running)
    {
        _fleet.Do(cancel => isRestart
            ? Task.FromResult(Machine.Fleetd!.Agent.RestartAsync("app.service", Machine.Ended))
            : _fleet.User.CreateJobAsync("app.service", new(UnitText.HashOf(Text("w")), Text("w")), TargetState.Launched, cancel));
        _fleet.Until(() => _fleet.Stops.Count == 2);

        _fleet.Do(Machine.Kill);
        _fleet.Pass(6);
        _fleet.Do(Machine.Start);
        _fleet.Pass(30);

        Assert.Equal(running, _fleet.Running);
    }

    // The start of the sidekick would start its unit too.
    [Fact]
    public void The_sidekick_of_a_stopped_unit_has_no_result_and_waits_for_the_start_of_that_unit()
    {
        _fleet.Do(cancel => _fleet.User.SetTargetStateAsync("app.service", TargetState.Loaded, cancel));
        _fleet.Until(() => Sidekick.State.Activity.IsDown());
        Assert.Null(Sidekick.Start);

        _fleet.Do(Machine.Kill);
        _fleet.Do(Machine.Start);
        _fleet.Pass(30);
        Assert.Equal(("", null), (_fleet.Running, Sidekick.Start));

        _fleet.Do(cancel => _fleet.User.SetTargetStateAsync("app.service", TargetState.Launched, cancel));
        _fleet.Until(() => _fleet.Running == "app/m1/v side/m1/v");
    }

    [Fact]
    public void The_deployment_of_a_sidekick_leaves_its_stopped_unit_stopped()
    {
        _fleet.Fleetctl("stop app");

        _fleet.Deploy("side", Text("w", "MachineOf=app.service", "[Unit]\nBindsTo=app.service\n"));

        Assert.Equal((OperationPhase.Done, ""), (_fleet.Finish(), _fleet.Running));
        Assert.Equal(TargetState.Launched, _fleet.Registry.CurrentStateOf(_fleet.Registry.Jobs["side.service"]));
        Assert.Contains("waits for the start of app.service", _fleet.Why("side"), StringComparison.Ordinal);
        Assert.Contains("waits for the start of app.service", _fleet.Fleetctl("start side").Text, StringComparison.Ordinal);
        _fleet.Fleetctl("start app");
        _fleet.Until(() => _fleet.Running == "app/m1/v side/m1/w");
    }

    [Fact]
    public void A_waiting_sidekick_starts_when_its_new_file_does_not_need_the_stopped_unit()
    {
        _fleet.Fleetctl("stop app");

        _fleet.Deploy("side", Text("w", "MachineOf=app.service"));

        Assert.Equal((OperationPhase.Done, "side/m1/w"), (_fleet.Finish(), _fleet.Running));
    }

    [Fact]
    public void A_sidekick_that_ends_because_its_unit_crashes_has_the_result_of_its_start()
    {
        _fleet.Do(() => Machine.Host.Crash("app.service"));
        _fleet.Until(() => Sidekick.State.Activity.IsDown());

        Assert.Equal(StartResult.Done, Sidekick.Start);
    }
}
