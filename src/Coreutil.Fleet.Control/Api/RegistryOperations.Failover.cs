using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Engine.Runners;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api;

// Reboots and forecasts, which also need the health of etcd's members.
public sealed partial class RegistryOperations
{
    /// <summary>Each machine costs a pass of the scheduler.</summary>
    private const int MostForecasts = 100;

    /// <summary>The settings of this fleetd, which stand for those of the leader.</summary>
    public EngineSettings Engine { get; init; } = new();

    public async Task<MachineLoss[]> ForecastAsync(string? machineId, CancellationToken cancel)
    {
        var etcd = await ReadEtcdAsync(cancel);
        var snapshot = await read(cancel);
        MachineState[] machines = [.. snapshot.Machines.Values.Where(machine => machineId is null || machine.Id == machineId)];
        if (machines.Length > MostForecasts)
        {
            throw Invalid($"the cluster has more than {MostForecasts} machines: name one with --machine");
        }

        if (machines.Length == 0 && machineId is not null)
        {
            throw NotFound($"Machine({machineId}) is not up: see 'fleetctl list-machines'");
        }

        // The lost machine may have led, and a new leader first gives each machine its time to register.
        var delay = Engine.LeaseTtl + Engine.AgentTtl + Engine.RescheduleGrace;
        var forecast = new LossForecast(snapshot, etcd);
        return Array.ConvertAll(machines, machine => new MachineLoss(machine.Id, machine.HostName, forecast.OfLoss(machine.Id, delay)));
    }

    private async Task<string[]?> WarnOfShutdownAsync(string[] machineIds, RegistrySnapshot snapshot, CancellationToken cancel) =>
        new LossForecast(snapshot, await ReadEtcdAsync(cancel)).OfShutdown(machineIds) is [_, ..] warnings ? warnings : null;

    private async Task<(OperationStatus, ImmutableArray<OperationStep>)> BeginRebootAsync(Operation operation, CancellationToken cancel)
    {
        var etcd = await ReadEtcdAsync(cancel);
        var snapshot = await read(cancel);
        var (request, state) = (operation.Request, ClusterState.Of(snapshot));

        // The caller's own machine may have rebooted, so a repeated command follows the operation that covers it.
        if (snapshot.LastReboot is { IsOpen: true } open)
        {
            bool isCovered = request.Machines.All(open.Request.Machines.Contains) && request.OnlyIfRequired == open.Request.OnlyIfRequired;
            ThrowIfRefused(isCovered ? null : OperationRules.OtherReboot);
            return (StatusOf(open, snapshot, etcd), []);
        }

        var rules = new RebootRules(request, snapshot, state, etcd);
        var planned = Foresee(request, state).RemoveAll(step => rules.IsSkipped(step.Machine!));
        string[] ids = [.. planned.Select(step => step.Machine!)];
        Array.ForEach(ids, id => ThrowIfRefused(rules.FindAbsence(id)));
        string[] outages = [.. ids.SelectMany(rules.FindOutages)];
        if (request.IsDryRun)
        {
            return (new(operation.Id, request.Kind, OperationPhase.Done, planned) { Warnings = outages }, []);
        }

        ThrowIfRefused(outages.Length > 0 && !request.AcceptsOutages ? "it would cause an outage: add --yes to accept that" : null);
        await RegistryCall.RunAsync(() => registry.BeginOperationAsync(operation, [], cancel));
        return (StatusOf(operation, snapshot, etcd) with { Warnings = outages }, planned);
    }

    private async Task<EtcdHealth> ReadEtcdAsync(CancellationToken cancel) =>
        Engine.Etcd is null ? EtcdHealth.Unchecked : await Engine.Etcd.ReadAsync(cancel);
}
