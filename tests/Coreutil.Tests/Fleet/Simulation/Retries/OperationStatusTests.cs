using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Tests.Fleet.Simulation.Applications;
using static Coreutil.Tests.Fleet.Simulation.ScriptedFleet;
using static Coreutil.Tests.Fleet.Simulation.SimulatedDownloads;

namespace Coreutil.Tests.Fleet.Simulation.Retries;

// docs/reference/fleet-api.md, "Operations".
public sealed class OperationStatusTests : IDisposable
{
    private readonly ScriptedFleet _fleet = new();

    public void Dispose() => _fleet.Dispose();

    [Fact]
    public async Task Clients_of_one_fleetd_each_get_the_present_status_of_their_own_operation()
    {
        _fleet.Start(Text("v"), "a", "b");
        string first = Begin(new(OperationKind.Restart) { Units = ["a.service"] });
        string second = Begin(new(OperationKind.Restart) { Units = ["b.service"] });
        var operations = _fleet.Operations;

        Assert.Equal(first, (await operations.ReadAsync(first, CancellationToken.None)).Id);
        Assert.Equal(second, (await operations.ReadAsync(second, CancellationToken.None)).Id);
        Finish(second);
        Assert.Equal(OperationPhase.Done, (await operations.ReadAsync(second, CancellationToken.None)).Phase);
    }

    [Fact]
    public void A_restart_goes_on_without_a_client_and_across_engines_and_is_not_repeated()
    {
        _fleet.Start(Text("v"), "a", "b", "c");
        var request = new OperationRequest(OperationKind.Restart) { Id = "x", Units = ["a.service", "b.service", "c.service"] };
        string id = Begin(request);
        _fleet.Until(() => _fleet.Stops.Count == 2);
        _fleet.Machines.ToList().ForEach(_fleet.RestartFleetd);

        var status = Finish(id);
        Finish(Begin(request));

        Assert.Equal((OperationPhase.Done, 6, 3), (status.Phase, status.Steps.Length, _fleet.Stops.Count));
    }

    [Fact]
    public void Ctrl_C_spares_the_remaining_units()
    {
        _fleet.Start(Text("v"), "a", "b");
        using var interrupt = new CancellationTokenSource();
        _fleet.Begin("restart a b", interrupt.Token);
        _fleet.Until(() => _fleet.Stops.Count == 1);

        _fleet.Do(interrupt.Cancel);
        _fleet.Pass(60);

        Assert.Equal((1, "a/m1/v b/m2/v"), (_fleet.Stops.Count, _fleet.Running));
        Assert.Equal(ReasonCode.Aborted, _fleet.Registry.Operations.Values.Single().Reason?.Code);
    }

    [Fact]
    public void A_scale_and_a_rebalance_need_no_client()
    {
        _fleet.StartOn("m1", Text("v"), "w@1", "w@2");

        Finish(Begin(new(OperationKind.Scale) { Units = ["w@.service"], Count = 3, Files = [new("w@.service", Text("v"))] }));
        var rebalance = Finish(Begin(new(OperationKind.Rebalance)));

        Assert.Equal(("w@1/m1/v w@2/m3/v w@3/m2/v", "move w@2.service m1 m3"), (_fleet.Running, rebalance.Steps.Single().Key));
    }

    [Fact]
    public void A_drain_and_a_deployment_have_their_steps_and_a_coded_reason()
    {
        _fleet.StartOn("m1", Text("v"), "a", "b");
        _fleet.Machines[2].Host.Poison = "/bin/v";

        var drain = Finish(Begin(new(OperationKind.Drain) { Machines = ["m1"] }));
        _fleet.Deploy("a", Text("v", Line("wrong")));
        var deployment = Finish("deploy-1");

        Assert.Equal((OperationPhase.Halted, ReasonCode.UnitFailed, "a.service"), (drain.Phase, drain.Reason?.Code, drain.Steps[0].Unit));
        Assert.Equal((OperationPhase.Restored, ReasonCode.NotPrepared), (deployment.Phase, deployment.Reason?.Code));
    }

    [Fact]
    public void The_drain_of_a_removal_passes_a_failed_instance_but_keeps_the_last_healthy_one()
    {
        _fleet.Start(Text("v"), "w@1", "w@2");
        _fleet.Do(() => _fleet.Machines[0].Host.Crash("w@1.service"));
        _fleet.Pass(5);
        var limits = StopLimits.Default with { MaxUnavailable = 1000, KeepsLastInstance = true };
        var drain = new OperationRequest(OperationKind.Drain) { Machines = ["m2"], Limits = limits };

        Assert.Throws<FleetApiException>(() => Begin(drain)).Message.Says("w@2.service is the last healthy instance");
        Assert.Empty(_fleet.Registry.Drains);

        _fleet.Start(Text("v"), "w@3");
        Assert.Equal(OperationPhase.Done, Finish(Begin(drain)).Phase);
    }

    private string Begin(OperationRequest request) => Ask(cancel => _fleet.Operations.BeginAsync(request, cancel)).Id;

    private OperationStatus Finish(string id)
    {
        _fleet.Until(() => Read().IsOver);
        return Read();

        OperationStatus Read() => Ask(cancel => _fleet.Operations.ReadAsync(id, cancel));
    }

    private OperationStatus Ask(Func<CancellationToken, Task<OperationStatus>> call)
    {
        OperationStatus? status = null;
        _fleet.Do(async cancel => status = await call(cancel));
        return status!;
    }
}
