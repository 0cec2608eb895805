using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests.Operations;

/// <summary>Says what the loss or the shutdown of machines would take down. That also needs the health of etcd's members.</summary>
internal sealed class Forecasts(OperationContext context)
{
    /// <summary>Each machine costs a pass of the scheduler.</summary>
    private const int MostForecasts = 100;

    public async Task<MachineLoss[]> ForecastAsync(string? machineId, CancellationToken cancel)
    {
        var etcd = await context.ReadEtcdAsync(cancel);
        var snapshot = await context.ReadAsync(cancel);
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
        var delay = context.Engine.LeaseTtl + context.Engine.AgentTtl + context.Engine.RescheduleGrace;
        var forecast = new LossForecast(snapshot, etcd);
        var quorum = new Quorum(snapshot, etcd);
        return Array.ConvertAll(machines, machine => new MachineLoss(machine.Id, machine.HostName, forecast.OfLoss(machine.Id, delay))
        {
            Warning = quorum.WhyAtRisk([machine.Id]) ?? quorum.DescribeUnplaced([machine.Id]),
        });
    }

    /// <summary>Returns null if nothing would be lost.</summary>
    public async Task<string[]?> WarnOfShutdownAsync(string[] ids, bool isDryRun, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var etcd = await context.ReadEtcdAsync(cancel);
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
}
