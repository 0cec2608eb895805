using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleetctl.Older;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Applets.Fleetctl.Operations;

// docs/reference/compatibility.md: fleetctl itself judges the operations of an older fleetd.
public sealed class OlderFleetdTests
{
    private static readonly DeployStep _step = new("web.service", "new", Healthy: [], TargetState.Launched, RunsOnce: false);
    private static readonly Deployment _done = new(1, new(default, Pace, [_step]), new(OperationPhase.Done, Applied: 1, Checked: 1));
    private static readonly Move _move = new([_step.Unit], Healthy: [], FakeFleetApi.MachineId, "m2", IsDrain: false);

    private readonly ScriptedOperations _fleetd = new() { Stored = _done };
    private readonly FakeFleetApi _api;

    public OlderFleetdTests()
    {
        _api = new() { Operations = _fleetd };
        _api.Add(_step.Unit, "launched", Text("v"));
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_deployment_is_incomplete_if_a_dry_run_still_has_steps()
    {
        var requests = new List<DeployRequest>();
        _fleetd.Deploy = request =>
        {
            requests.Add(request);
            return _done;
        };

        var status = await OlderOperations.Follow(_fleetd, _done, new([], Pace) { IsSurge = true })(Cancel);

        Assert.Equal(ReasonCode.Incomplete, status.Reason?.Code);
        Assert.True(requests is [{ IsDryRun: true, IsSurge: false }]);
    }

    [Fact]
    public async Task A_plan_that_the_engine_has_changed_is_read_again()
    {
        _fleetd.Stored = _done with { Plan = _done.Plan with { Revision = 1, Steps = [_step with { Unit = "late.service" }] } };

        var status = await OlderOperations.Follow(_fleetd, _done, request: null)(Cancel);

        Assert.Equal("late.service", Assert.Single(status.Steps).Unit);
    }

    [Theory]
    [InlineData(true, 1)]
    [InlineData(false, 9)]
    public async Task A_drain_protects_the_last_instance_by_the_usual_limit(bool keepsLast, int limit)
    {
        var limits = StopLimits.Default with { MaxUnavailable = 9, KeepsLastInstance = keepsLast };

        await OlderOperations.DrainAsync(_api, ["m1", "m2"], limits, Cancel);

        Assert.Equal([limit, limit], _fleetd.Drains.Values.Select(drain => drain.MaxUnavailable));
    }

    [Theory]
    [InlineData("m2", ReasonCode.MachineLost)]
    [InlineData("absent", null)]
    public async Task A_drain_fails_if_its_machine_is_lost_meanwhile(string machineId, string? code)
    {
        _api.OtherMachines.Add((await _api.ListMachinesAsync(Cancel))[0] with { Id = "m2" });
        _fleetd.Moves = new([machineId], [], []);
        var read = await OlderOperations.DrainAsync(_api, [machineId], StopLimits.Default, Cancel);

        _api.OtherMachines.Clear();

        Assert.Equal(code, (await read(Cancel)).Reason?.Code);
    }

    [Theory]
    [InlineData("m3", false, null, OperationPhase.Done, 1)]
    [InlineData(FakeFleetApi.MachineId, false, null, OperationPhase.Halted, 0)]
    [InlineData(FakeFleetApi.MachineId, true, null, OperationPhase.Done, 0)]
    [InlineData(FakeFleetApi.MachineId, false, "an earlier failure", OperationPhase.Done, 0)]
    public async Task A_rebalance_fails_if_the_unit_of_its_own_begun_move_is_back(
        string from, bool isProposed, string? failure, OperationPhase phase, int moves)
    {
        Show(_move with { From = from, IsProposed = isProposed, Failure = failure });
        var read = await new OlderRebalance(_api, StopLimits.Default, most: 9).BeginAsync(Cancel);

        Show(null);
        var status = await read(Cancel);

        Assert.Equal((phase, moves), (status.Phase, status.Steps.Length));
    }

    [Theory]
    [InlineData("it has failed")]
    [InlineData(null)]
    public async Task A_rebalance_remembers_what_it_has_seen_of_a_move(string? failure)
    {
        Show(_move with { IsProposed = true });
        var read = await new OlderRebalance(_api, StopLimits.Default, most: 9).BeginAsync(Cancel);
        Show(_move with { Failure = failure });
        await read(Cancel);

        Show(null);

        Assert.Matches(failure ?? _step.Unit, (await read(Cancel)).Reason?.Text);
    }

    [Fact]
    public async Task A_rollback_without_any_change_is_an_error()
    {
        var planning = OlderRollback.PlanAsync(_api, TextWriter.Null, _done, DryRun(), Cancel);

        (await Assert.ThrowsAsync<FleetApiException>(() => planning)).Message.Says("It stays until you destroy it");
    }

    [Fact]
    public async Task A_rollback_prunes_only_the_selected_new_units()
    {
        _api.Add("db.service", "launched", Text("db"));
        var undone = _done with { Plan = _done.Plan with { Steps = [_step, _step with { Unit = "db.service" }] } };
        var typed = DryRun() with { IsPruning = true, Units = [_step.Unit] };

        var request = await OlderRollback.PlanAsync(_api, TextWriter.Null, undone, typed, Cancel);

        Assert.True(request is { IsPruning: false, Remove: ["web.service"] });
    }

    private void Show(Move? current) => _fleetd.Moves = new([], [], [], current);
}
