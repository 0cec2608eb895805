using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Following;
using Coreutil.Tests.Fleet.Simulation;
using Coreutil.Tests.Fleet.Simulation.Applications;

namespace Coreutil.Tests.Applets.Fleetctl.Operations;

// fleetctl(1): a command that gives up ends its operation.
public sealed class OperationFollowerTests
{
    private readonly ScriptedOperations _fleetd = new();
    private readonly Screen _screen = new();
    private readonly OneThread _thread = new();
    private Task _following = Task.CompletedTask;

    public OperationFollowerTests() => _fleetd.Abort = () => _fleetd.Status = _fleetd.Status.Halt(OperationReason.Aborted);

    [Theory]
    [InlineData(false, OperationPhase.Halted)]
    [InlineData(true, OperationPhase.Running)]
    public void An_operation_without_progress_is_aborted_unless_it_waits_for_requests(bool isDraining, OperationPhase phase)
    {
        Begin();
        _fleetd.Status = _fleetd.Status with { IsDraining = isDraining };

        Pass(15);

        Assert.Equal((phase, !isDraining), (_fleetd.Status.Phase, _following.IsFaulted));
    }

    [Fact]
    public void Each_begun_or_finished_step_renews_the_timeout()
    {
        var step = new OperationStep(StepAction.Stop, ["web.service"]);
        Begin();

        Pass(7);
        _fleetd.Status = _fleetd.Status with { Current = step };
        Pass(7);
        _fleetd.Status = _fleetd.Status with { Steps = [step] };
        Pass(7);

        Assert.False(_following.IsCompleted);
    }

    [Fact]
    public void A_failed_abort_warns_that_the_operation_goes_on()
    {
        _fleetd.Abort = () => throw new FleetApiException("no quorum");
        Begin();

        Pass(15);

        _screen.Error.Says("all its steps may still follow");
    }

    private void Begin()
    {
        var api = new FakeFleetApi { Operations = _fleetd };
        var follower = new OperationFollower(api, _screen.Context, advice: "", TimeSpan.FromSeconds(10));
        _thread.Run(() => _following = follower.RunAsync(new(OperationKind.Restart), CancellationToken.None));
    }

    private void Pass(int seconds)
    {
        for (int second = 0; second < seconds; second++)
        {
            _thread.Run(() => _screen.Time.Advance(TimeSpan.FromSeconds(1)));
        }
    }
}
