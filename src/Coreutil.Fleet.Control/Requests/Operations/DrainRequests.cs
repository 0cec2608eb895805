using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Previews;
using Coreutil.Fleet.Previews.Requests;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Scheduling;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests.Operations;

/// <summary>Plans, begins and ends the drains of machines.</summary>
internal sealed class DrainRequests(OperationContext context)
{
    /// <summary>Returns at most this many of the moves that would empty the machines, with the warnings of a drain.</summary>
    public async Task<MoveReport> PlanAsync(string[] machineIds, int most, StopLimits limits, CancellationToken cancel)
    {
        var snapshot = await context.ReadAsync(cancel);
        var evicted = PreviewRequests.FindInWayOfDrain(machineIds, limits, snapshot);
        string[] notes = new PreviewRequests(context).DescribePlanned(evicted, snapshot);
        snapshot = PreviewEvictions.Without(snapshot, [.. evicted.Select(one => one.Preview)]);
        string[]? outages = await new Forecasts(context).WarnOfShutdownAsync(machineIds, isDryRun: true, snapshot, cancel);
        var report = MoveReports.OfDrain(ClusterState.Of(snapshot), machineIds, most, limits);
        return report with { Warnings = outages, Notes = notes is [] ? null : notes };
    }

    /// <summary>Begins the drain of a request, and warns of what the shutdown of its machines would take down.</summary>
    public async Task<OperationStatus> BeginAsync(OperationRequest request, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        string[] ids = [.. request.Machines.Distinct()];
        var moved = WithoutTiesToData(request.Units, snapshot);
        string[]? outages = await new Forecasts(context).WarnOfShutdownAsync(ids, request.IsDryRun, moved, cancel);
        var status = await context.PassAsync(request.IsDryRun, Prepare, cancel);
        return status with { Warnings = outages };

        Change<OperationStatus> Prepare(RegistrySnapshot now) =>
            DrainOf(request.Machines, limit => CarryOutAsync(request, now, limit));
    }

    public Task<MoveReport> DrainAsync(string machineId, StopLimits limits, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadLimits(limits), ErrorCode.Invalid);
        return context.NewLock().PassAsync(_ => DrainOf([machineId], limit => SetDrainAsync(machineId, new(limits), limit)), cancel);
    }

    public Task<MoveReport> UndrainAsync(string machineId, CancellationToken cancel) => SetDrainAsync(machineId, drain: null, cancel);

    private static Change<T> DrainOf<T>(string[] machineIds, Func<CancellationToken, Task<T>> begin) =>
        new(new("a drain", Claims.OfDrain(machineIds)), begin);

    /// <summary>Returns the cluster as if these units could move, as <c>drain --with-data</c> lets them.</summary>
    private static RegistrySnapshot WithoutTiesToData(string[] units, RegistrySnapshot snapshot)
    {
        var (jobs, data) = (snapshot.Jobs, snapshot.Data);
        foreach (var job in units.Select(snapshot.Jobs.GetValueOrDefault).OfType<Job>())
        {
            jobs = jobs.SetItem(job.Name, job with { Requirements = job.Requirements with { IsSticky = false, IsStrict = false } });
            data = data.UsedBy(job.Name).ToList().Aggregate(data, (catalog, record) => catalog.With(record.Place, null));
        }

        return snapshot with { Jobs = jobs, Data = data };
    }

    private async Task<OperationStatus> CarryOutAsync(OperationRequest request, RegistrySnapshot snapshot, CancellationToken cancel)
    {
        var state = ClusterState.Of(snapshot);
        string[] ids = [.. request.Machines.Distinct()];
        Array.ForEach(ids, id => ThrowIfRefused(OperationRules.WhyUnknown(snapshot, id), ErrorCode.NotFound));
        var undrained = state with { Drains = state.Drains.RemoveRange(ids) };
        var moves = MoveReports.OfDrain(undrained, ids, int.MaxValue, request.Limits).Planned;
        var rule = new StopRule(state);
        foreach (var move in moves)
        {
            ThrowIfRefused(MoveStages.WhyLast(move, state, rule) ?? MoveSurge.WhyImpossible(move, state));
            ExtraInstances.AdmitForMove(move, state, snapshot);
        }

        if (request.IsDryRun)
        {
            var steps = moves.Select(move => MoveSurge.AddTo(move, state).AsStep());
            return new(MoveStatus.IdOfDrain(ids), OperationKind.Drain, OperationPhase.Done, [.. steps]);
        }

        var evicted = PreviewRequests.FindInWayOfDrain(ids, request.Limits, snapshot);
        await new PreviewRequests(context).EvictAsync(evicted, app: null, snapshot, cancel);
        foreach (string id in ids)
        {
            await SetDrainAsync(id, new(request.Limits), cancel);
        }

        return OperationStatuses.OfDrain(ids, await context.ReadAsync(cancel));
    }

    private async Task<MoveReport> SetDrainAsync(string machineId, Drain? drain, CancellationToken cancel)
    {
        var snapshot = drain is null ? await context.ReadAsync(cancel) : await context.ReadNativeAsync(cancel);
        ThrowIfRefused(OperationRules.WhyUnknown(snapshot, machineId), ErrorCode.NotFound);
        bool isAway = !snapshot.Machines.ContainsKey(machineId);
        if (snapshot.Drains.GetValueOrDefault(machineId) is { Reboot: { } mark } present && !snapshot.HostOf(machineId).IsForgotten)
        {
            // Only the engine ends the drain of a reboot, so the user decides what follows it.
            var wanted = present with { Reboot = mark with { KeepsDrain = drain is not null } };
            bool isWritten = await RegistryCall.RunAsync(context.Registry.ChangeDrainAsync(machineId, present, wanted, cancel)) > 0;
            ThrowIfRefused(isWritten ? null : "its reboot has continued meanwhile: try again");
            ThrowIfRefused(drain is null ? "the machine is being rebooted, and takes units again when it is back" : null);
            return MoveReports.Of(ClusterState.Of(await context.ReadAsync(cancel)));
        }

        drain = drain is null ? null : drain with { WasAway = isAway };
        await RegistryCall.RunAsync(() => context.Registry.SetDrainAsync(machineId, drain, cancel));
        return MoveReports.Of(ClusterState.Of(await context.ReadAsync(cancel)));
    }
}
