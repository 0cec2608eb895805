using System.Text.Json;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.SketchedCluster;

namespace Coreutil.Tests.Fleet.Api;

// docs/reference/fleet-api.md: what fleetd itself refuses and reports, whichever client asks.
public sealed class RegistryOperationsTests
{
    private readonly SketchedCluster _cluster = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("""{"kind":"Restart","units":[null]}""", "has null in it")]
    [InlineData("""{"kind":"Restart"}""", "a restart needs")]
    [InlineData("""{"kind":"Rebalance","id":"a/b"}""", "an id has")]
    [InlineData("""{"kind":"Rebalance","id":""}""", "an id has")]
    [InlineData("""{"kind":"Rebalance","count":0}""", "at least 1")]
    [InlineData("""{"kind":"Rebalance","limits":{"maxUnavailable":1,"timeout":"00:01:00","isSurge":true}}""", "only a drain")]
    [InlineData("""{"kind":"Scale","units":["a b@.service"],"count":1}""", "invalid character")]
    [InlineData("""{"kind":"Drain"}""", "needs machines")]
    [InlineData("""{"kind":"Deploy"}""", "the kind must be")]
    public Task A_malformed_operation_is_refused(string json, string reason)
    {
        var request = JsonSerializer.Deserialize(json, OperationsApiJson.Default.OperationRequest)!;

        return AssertRefusedAsync(reason, _cluster.Operations.BeginAsync(request, Cancel));
    }

    [Theory]
    [InlineData(OperationKind.Rebalance, false)]
    [InlineData(OperationKind.Drain, true)]
    public Task An_operation_without_an_engine_is_refused(OperationKind kind, bool isSurge)
    {
        _cluster.ChangeMachines("m1 m2 m3", machine => machine with { IsEngineDisabled = true });
        var request = new OperationRequest(kind) { Id = "my-1", Machines = ["m1"], Limits = StopLimits.Default with { IsSurge = isSurge } };

        return AssertRefusedAsync("may be the engine", _cluster.Operations.BeginAsync(request, Cancel));
    }

    [Theory]
    [InlineData(OperationPhase.Done, null, null, "needs the number")]
    [InlineData(OperationPhase.Done, 1, "blog", "is not of the application blog")]
    [InlineData(OperationPhase.Running, 1, null, "abort it instead")]
    [InlineData(OperationPhase.Restored, 1, null, "has restored the old version itself")]
    public Task A_rollback_needs_a_finished_deployment_of_its_application(OperationPhase phase, int? number, string? app, string reason)
    {
        _cluster.AddDeployment(phase);

        return AssertRefusedAsync(reason, _cluster.Operations.RollBackAsync(DryRun() with { Undoes = number, App = app }, Cancel));
    }

    [Theory]
    [InlineData(OperationPhase.Done, "is done: undo it")]
    [InlineData(OperationPhase.Running, "is removing units")]
    public Task A_deployment_that_has_succeeded_cannot_be_aborted(OperationPhase phase, string reason)
    {
        var deployment = _cluster.AddDeployment(phase);
        _cluster.Set(deployment with { Progress = deployment.Progress with { IsCommitted = true } });

        return AssertRefusedAsync(reason, _cluster.Operations.AbortDeploymentAsync(1, Cancel));
    }

    [Fact]
    public async Task A_late_abort_leaves_the_result_of_an_operation()
    {
        var done = new Operation("scale-1", new(OperationKind.Scale), OperationPhase.Done, [], [], DateTimeOffset.UnixEpoch);
        _cluster.Registry = _cluster.Registry with { Operations = _cluster.Registry.Operations.Add(done.Id, done) };

        Assert.Equal(OperationPhase.Done, (await _cluster.Operations.AbortAsync(done.Id, Cancel)).Phase);
    }

    [Theory]
    [InlineData(false, false, OperationPhase.Halted)]
    [InlineData(true, false, OperationPhase.Done)]
    [InlineData(false, true, OperationPhase.Done)]
    public async Task A_drain_fails_only_if_its_machine_has_vanished_during_it(bool wasAway, bool hasShutDown, OperationPhase phase)
    {
        _cluster.Lose("m1");
        _cluster.Registry = _cluster.Registry with
        {
            Drains = _cluster.Registry.Drains.Add("m1", new(StopLimits.Default) { WasAway = wasAway }),
            Absent = _cluster.Registry.Absent.Add("m1", new(IsGone: hasShutDown, HasNotes: false)),
        };

        Assert.Equal(phase, (await _cluster.Operations.ReadAsync("drain-m1", Cancel)).Phase);
    }

    [Theory]
    [InlineData(true, null, 1)]
    [InlineData(true, "earlier", 0)]
    [InlineData(false, null, 0)]
    public void A_unit_is_pending_if_a_download_of_its_present_file_has_failed(bool hasFailed, string? otherFile, int pending)
    {
        var web = _cluster.Set(Unit("web", Text("v")) with { TargetMachine = "m1" });
        var note = new SupplyNote(otherFile ?? web.Unit.Hash, "lacks a download", IsFinal: false) { HasFailed = hasFailed };
        var notes = _cluster.Registry.SupplyNotes.Add(web.Name, new Dictionary<string, SupplyNote> { ["m1"] = note });

        Assert.Equal(pending, Absences.Of(_cluster.Registry with { SupplyNotes = notes }).Units.Length);
    }

    private static async Task AssertRefusedAsync(string reason, Task request) =>
        (await Assert.ThrowsAsync<FleetApiException>(() => request)).Message.Says(reason);
}
