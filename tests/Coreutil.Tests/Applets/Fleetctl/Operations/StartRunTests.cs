using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Operations;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;

namespace Coreutil.Tests.Applets.Fleetctl.Operations;

// fleetctl(1): restart and scale claim only what has happened.
public sealed class StartRunTests
{
    private readonly ScriptedOperations _fleetd = new();
    private readonly Screen _screen = new();

    [Theory]
    [InlineData(OperationKind.Restart, StepAction.Skip, "Unable to restart unit g@1.service in state inactive\n")]
    [InlineData(OperationKind.Restart, StepAction.Start, "Unit g@1.service was restarted.\n")]
    [InlineData(OperationKind.Scale, StepAction.Launch, "Triggered global unit g@1.service start\n")]
    public async Task A_step_has_the_line_of_fleet_1(OperationKind kind, string action, string line)
    {
        _fleetd.Status = new("1", kind, OperationPhase.Done, [new(action, ["g@1.service"])]);

        await RunAsync();

        Assert.Equal(line, _screen.Output + _screen.Error);
    }

    [Fact]
    public async Task A_global_unit_is_not_called_restarted_while_a_machine_is_left()
    {
        var first = new OperationStep(StepAction.Start, ["g@1.service"], "m1");
        _fleetd.Status = _fleetd.Status.Halt(OperationReason.Aborted) with { Steps = [first], Current = first with { Machine = "m2" } };

        await Assert.ThrowsAsync<FleetApiException>(RunAsync);

        Assert.Empty(_screen.Error);
    }

    private Task RunAsync()
    {
        var api = new FakeFleetApi { Operations = _fleetd };
        api.Add("g@1.service", "launched", Text("g", "Global=true"));
        var run = new StartRun(api, _screen.Context, new(0, IsNotWaiting: false), TestContext.Current.CancellationToken);
        return run.RunAsync(new(_fleetd.Status.Kind)).Soon();
    }
}
