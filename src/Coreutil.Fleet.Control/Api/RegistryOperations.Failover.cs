using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Engine.Runners;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Jobs;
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
        var quorum = new Quorum(snapshot, etcd);
        return Array.ConvertAll(machines, machine => new MachineLoss(machine.Id, machine.HostName, forecast.OfLoss(machine.Id, delay))
        {
            Warning = quorum.WhyAtRisk([machine.Id]) ?? quorum.DescribeUnplaced([machine.Id]),
        });
    }

    /// <summary>Returns the cluster as if these units could move, as <c>drain --with-data</c> lets them.</summary>
    private static RegistrySnapshot WithoutTiesToData(string[] units, RegistrySnapshot snapshot)
    {
        var (jobs, data) = (snapshot.Jobs, snapshot.Data);
        foreach (var job in units.Select(snapshot.Jobs.GetValueOrDefault).OfType<Job>())
        {
            jobs = jobs.SetItem(job.Name, job with { Requirements = job.Requirements with { IsSticky = false, IsStrict = false } });
            data = data.UsedBy(job.Name).ToList().Aggregate(data, (catalog, record) => catalog.With(record.Place, []));
        }

        return snapshot with { Jobs = jobs, Data = data };
    }

    private async Task<string[]?> WarnOfShutdownAsync(string[] ids, bool isDryRun, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var etcd = await ReadEtcdAsync(cancel);
        var quorum = new Quorum(snapshot, etcd);
        List<string> warnings = [.. new LossForecast(snapshot, etcd).OfShutdown(ids)];

        // An etcd on hosts of its own is never placed, so a real drain mentions that only while a member is ill.
        bool namesUnplaced = isDryRun || !quorum.AreAllHealthy;
        if (namesUnplaced && (quorum.WhyAtRisk(ids) ?? quorum.DescribeUnplaced(ids)) is { } unplaced)
        {
            warnings.Add(unplaced);
        }

        return warnings.Count > 0 ? [.. warnings] : null;
    }

    private async Task<(OperationStatus, ImmutableArray<OperationStep>)> BeginRebootAsync(Operation operation, CancellationToken cancel)
    {
        var etcd = await ReadEtcdAsync(cancel);
        var snapshot = await read(cancel);
        var (request, state) = (operation.Request, ClusterState.Of(snapshot));
        var gate = await RegistryCall.RunAsync(registry.Gate.ReadAsync(cancel));

        // The caller's own machine may have rebooted, so a repeated command follows the operation that covers it.
        if (snapshot.LastReboot is { IsOpen: true } open)
        {
            ThrowIfRefused(Covers(open.Request, request) ? null : OperationRules.OtherReboot);
            return (StatusOf(open, snapshot, etcd, gate), []);
        }

        var rules = new RebootRules(request, snapshot, state, etcd, gate);
        var planned = Foresee(request, state).RemoveAll(step => rules.IsSkipped(step.Machine!));
        string[] ids = [.. planned.Select(step => step.Machine!)];
        Array.ForEach(ids, id => ThrowIfRefused(rules.FindAbsence(id)));
        if (ids.Select(rules.FindRisk).OfType<string>().FirstOrDefault() is { } risk)
        {
            ThrowIfRefused($"{risk}. If these machines run no member, go on with {rules.CommandWith("--ignore-unplaced")}");
        }

        // The baseline of a command that is still at work is no outage yet. The engine judges it when the reboot has the turn.
        bool isGateFree = rules.Gate.FindOtherHolder(GateState.Reboot) is null;
        string? onlyMachine = ids is [var only] ? only : null;
        if (isGateFree && !request.AcceptsMissing && rules.Gate.FindOutage(onlyMachine) is { } missing)
        {
            ThrowIfRefused($"{missing}. See 'fleetctl status' and repair that, or go on with {rules.CommandWith("--accept-missing")}");
        }

        string[] outages = [.. ids.SelectMany(rules.FindOutages)];
        if (request.IsDryRun)
        {
            return (new(operation.Id, request.Kind, OperationPhase.Done, planned) { Warnings = outages }, []);
        }

        ThrowIfRefused(outages.Length > 0 && !request.AcceptsOutages ? "it would cause an outage: add --yes to accept that" : null);
        if (isGateFree)
        {
            var settled = request.AcceptsMissing ? rules.Gate.TakenDown : rules.Gate.Recovered;
            await RegistryCall.RunAsync(() => registry.Gate.ForgetAsync(settled, cancel));
        }

        await RegistryCall.RunAsync(() => registry.BeginOperationAsync(operation, [], cancel));
        return (StatusOf(operation, snapshot, etcd, gate) with { Warnings = outages }, planned);
    }

    /// <summary>An option that the open reboot lacks would have no effect on it.</summary>
    private static bool Covers(OperationRequest open, OperationRequest repeated)
    {
        bool addsOption = (repeated.AcceptsMissing && !open.AcceptsMissing) || (repeated.IgnoresUnplaced && !open.IgnoresUnplaced);
        return repeated.Machines.All(open.Machines.Contains) && repeated.OnlyIfRequired == open.OnlyIfRequired && !addsOption;
    }

    /// <summary>Returns null without an open reboot, and during an election, because a status only explains a wait with it.</summary>
    private async Task<GateState?> TryReadGateAsync(RegistrySnapshot snapshot, CancellationToken cancel)
    {
        if (snapshot.LastReboot is not { IsOpen: true })
        {
            return null;
        }

        var reading = registry.Gate.ReadAsync(cancel);
        return await ExpectedFailure.TryAsync(reading) ? await reading : null;
    }

    private async Task<EtcdHealth> ReadEtcdAsync(CancellationToken cancel) =>
        Engine.Etcd is null ? EtcdHealth.Unchecked : await Engine.Etcd.ReadAsync(cancel);
}
