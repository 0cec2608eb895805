using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Uploads;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api;

/// <summary>Begins operations in the registry. fleetd's API uses it, and so does fleetctl with --driver=etcd.</summary>
/// <param name="read">Returns the present registry.</param>
public sealed partial class RegistryOperations(
    IRegistry registry, Func<CancellationToken, Task<RegistrySnapshot>> read, TimeProvider time) : IOperationsApi
{
    private const int MaxListedMoves = 1000;
    private const int AbortAttempts = 10;
    private static readonly TimeSpan _abortPause = TimeSpan.FromMilliseconds(100);

    /// <inheritdoc cref="IFleetApi.Files"/>
    public IFilesApi? Files { get; init; }

    /// <summary>Null with --driver=etcd and on a worker. The values of secrets are then not checked.</summary>
    public SecretKeys? Key { get; init; }

    public Requester Requester { get; init; }

    /// <summary>Adds a change that the caller has not named to the history.</summary>
    public Action<string> RecordSideEffect { get; init; } = _ => { };

    public CommandQueue Queue => new(registry, read, time, Requester);

    private SecretCheck SecretCheck => new(registry, Key, time);

    public async Task<ClusterEvent[]> ListChangesAsync(CancellationToken cancel) => ClusterEvents.Changes(await read(cancel));

    public async Task<Shortfall[]> ListShortfallsAsync(CancellationToken cancel) => Shortfall.FindAll(ClusterState.Of(await read(cancel)));

    public async Task<MoveReport> PlanMovesAsync(string[] machineIds, int most, int maxUnavailable, CancellationToken cancel)
    {
        var limits = StopLimits.Default with { MaxUnavailable = maxUnavailable };
        ThrowIfRefused(OperationRules.WhyBadLimits(limits), ErrorCode.Invalid);
        var snapshot = await read(cancel);
        var state = ClusterState.Of(snapshot);
        if (machineIds.Length == 0)
        {
            var planned = most == 0 ? [] : new Rebalancer(state, limits, moved: []).Plan();
            return Report(state, [.. planned.Take(Math.Min(most, MaxListedMoves))]);
        }

        var evicted = FindInWayOfDrain(machineIds, limits, snapshot);
        snapshot = PreviewEvictions.Without(snapshot, [.. evicted.Select(one => one.Preview)]);
        string[] outages = await WarnOfShutdownAsync(machineIds, isDryRun: true, snapshot, cancel) ?? [];
        string[] warnings = [.. evicted.Select(DescribePlanned), .. outages];
        return PlanDrain(ClusterState.Of(snapshot), machineIds, most, limits) with { Warnings = warnings.Length == 0 ? null : warnings };
    }

    public Task<MoveReport> DrainAsync(string machineId, StopLimits limits, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadLimits(limits), ErrorCode.Invalid);
        return NewGate().PassAsync(_ => DrainOf([machineId], limit => SetDrainAsync(machineId, new(limits), limit)), cancel);
    }

    public Task<MoveReport> UndrainAsync(string machineId, CancellationToken cancel) => SetDrainAsync(machineId, drain: null, cancel);

    public async Task<MoveReport> RebalanceAsync(RebalanceRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadLimits(request.Limits), ErrorCode.Invalid);
        var state = ClusterState.Of(await ReadNativeAsync(cancel));
        if (state.Move is not null)
        {
            return Report(state);
        }

        if (new Rebalancer(state, request.Limits, request.Moved).Plan(isNow: true).FirstOrDefault() is not { } next)
        {
            return Report(state, [.. new Rebalancer(state, request.Limits, request.Moved).Plan().Take(1)]);
        }

        if (Conflicts.FindHolder(next.Units, state) is { } holder)
        {
            throw Busy(holder);
        }

        var move = next with { IsProposed = true, Attempt = $"{time.GetUtcNow().UtcTicks}" };
        if (await RegistryCall.RunAsync(registry.ChangeMoveAsync(null, move, cancel)) == 0)
        {
            throw new FleetApiException("another move has just begun: run the command again");
        }

        return Report(state with { Move = move });
    }

    public async Task<Restart> RestartAsync(string unit, RestartRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadLimits(request.Limits), ErrorCode.Invalid);
        var snapshot = await ReadNativeAsync(cancel);
        ThrowIfRefused(OperationRules.WhyNoRestart(snapshot, unit, request.Machine));
        var present = snapshot.Restarts.GetValueOrDefault(Restart.NameOf(unit, request.Machine));
        if (present?.Id == request.Id && present.Stage != RestartStage.Refused)
        {
            return present;
        }

        // The engine decides. This question only spares the store the proposals that it would refuse.
        var state = ClusterState.Of(snapshot);
        var restart = new Restart(request.Id, unit, request.Machine, request.Limits, RestartStage.Proposed, Units: [], Healthy: []);
        const string Occupied = "somebody else is restarting it";
        string? obstacle = present?.Stage is RestartStage.Proposed or RestartStage.Stopping
            ? Occupied
            : RestartStages.WhyNot(state.Jobs[unit], request.Machine, state, new(state), request.Limits.MaxUnavailable);
        if (obstacle is null && await RegistryCall.RunAsync(registry.ChangeRestartAsync(present, restart, cancel)) > 0)
        {
            return restart;
        }

        return restart with { Stage = RestartStage.Refused, Reason = obstacle ?? Occupied };
    }

    public async Task<Restart> ReadRestartAsync(string unit, string machineId, CancellationToken cancel) =>
        (await read(cancel)).Restarts.GetValueOrDefault(Restart.NameOf(unit, machineId))
        ?? throw NotFound($"the registry has no restart of {unit} on Machine({machineId})");

    public async Task<RunReport[]> ListRunsAsync(string? unit, CancellationToken cancel)
    {
        var state = ClusterState.Of(await read(cancel));
        var jobs = state.Jobs.Values.Where(job => unit is null || job.Name == unit);
        return [.. jobs.Select(job => RunReport.Of(job, state)).OfType<RunReport>()];
    }

    public async Task<RunReport> MarkDoneAsync(string unit, CancellationToken cancel)
    {
        var state = ClusterState.Of(await read(cancel));
        var job = state.Jobs.GetValueOrDefault(unit) ?? throw NotFound($"{unit} does not exist");
        string hash = job.Application.OnceHash ?? throw new FleetApiException($"{unit} is not a job: it needs Once=true");
        var run = job.OnlyRun ?? throw new FleetApiException($"{unit} has not run with this file, so there is no run to mark");
        if (state.AsSeen(job, run)?.Result == RunResult.Running)
        {
            throw new FleetApiException($"{unit} is running: wait for it to finish, or stop it");
        }

        var done = run.Result == RunResult.Succeeded ? run : run.MarkDone(time.GetUtcNow());
        var record = await RegistryCall.RunAsync(registry.ChangeRunsAsync(unit, Mark, cancel));
        if (record?.RunOf(hash)?.Result != RunResult.Succeeded)
        {
            throw new FleetApiException($"the run of {unit} has changed meanwhile: see {Hint.Of("why", unit)}");
        }

        return RunReport.Of(job with { Runs = record }, state)!;

        // A damaged record has no hash, and would count for every later file. An adopted job keeps both of its hashes.
        RunRecord Mark(RunRecord found) => found.Last == run ? found with { Last = done, Hash = found.Hash ?? hash } : found;
    }

    private static MoveReport PlanDrain(ClusterState state, string[] machineIds, int most, StopLimits limits)
    {
        // The next attempt begins a halted drain anew.
        var running = state.Drains.Where(drain => drain.Value.Failure is null).Select(drain => drain.Key);
        var imagined = machineIds.Except(running).Select(id => KeyValuePair.Create(id, new Drain(limits)));
        var drained = state with { Drains = state.Drains.SetItems(imagined) };
        var (moves, stays) = Drains.Plan(drained);
        return Report(state) with
        {
            Planned = [.. moves.Where(move => machineIds.Contains(move.From)).Take(most)],
            Stays = [.. stays.Where(stay => machineIds.Contains(state.Jobs[stay.Unit].TargetMachine))],
            Waiting = Drains.WhyNoNextMove(drained),
            Stopping = Drains.FindStopping(state, machineIds) ?? MoveSurge.FindLeftover(state),
        };
    }

    private static Change<T> DrainOf<T>(string[] machineIds, Func<CancellationToken, Task<T>> begin) =>
        new(new("a drain", Claims.OfDrain(machineIds)), begin);

    private ChangeGate NewGate() => new(registry, read, time, Requester);

    /// <summary>A dry run writes nothing, so it neither waits nor reserves.</summary>
    private async Task<T> PassAsync<T>(bool isDryRun, Func<RegistrySnapshot, Change<T>> prepare, CancellationToken cancel) =>
        await (isDryRun ? prepare(await read(cancel)).CarryOutAsync(cancel) : NewGate().PassAsync(prepare, cancel));

    private async Task<MoveReport> SetDrainAsync(string machineId, Drain? drain, CancellationToken cancel)
    {
        var snapshot = await (drain is null ? read(cancel) : ReadNativeAsync(cancel));
        ThrowIfRefused(OperationRules.WhyUnknown(snapshot, machineId), ErrorCode.NotFound);
        bool isAway = !snapshot.Machines.ContainsKey(machineId);
        if (snapshot.Drains.GetValueOrDefault(machineId) is { Reboot: { } mark } present && !snapshot.HostOf(machineId).IsForgotten)
        {
            // Only the engine ends the drain of a reboot, so the user decides what follows it.
            var wanted = present with { Reboot = mark with { KeepsDrain = drain is not null } };
            bool isWritten = await RegistryCall.RunAsync(registry.ChangeDrainAsync(machineId, present, wanted, cancel)) > 0;
            ThrowIfRefused(isWritten ? null : "its reboot has continued meanwhile: try again");
            ThrowIfRefused(drain is null ? "the machine is being rebooted, and takes units again when it is back" : null);
            return Report(ClusterState.Of(await read(cancel)));
        }

        drain = drain is null ? null : drain with { WasAway = isAway };
        await RegistryCall.RunAsync(() => registry.SetDrainAsync(machineId, drain, cancel));
        return Report(ClusterState.Of(await read(cancel)));
    }

    /// <summary>Returns the report of a rebalance with these moves.</summary>
    private static MoveReport Report(ClusterState state, ImmutableArray<Move> planned)
    {
        var report = Report(state) with { Planned = planned };
        if (state.Move is not null || planned is not [var first, ..])
        {
            return report;
        }

        string? holder = Conflicts.FindHolder(first.Units, state)?.ToString();
        return report with { Waiting = holder ?? MoveStages.WhyNot(first, state, new(state)) };
    }

    private static MoveReport Report(ClusterState state)
    {
        var halted = HaltedDrain.Among(state.Drains);
        return new([.. state.Drains.Keys], Planned: [], Stays: [], state.Move, Drains.WhyNoNextMove(state), Halted: halted);
    }

    private async Task<RegistrySnapshot> ReadNativeAsync(CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        ThrowIfRefused(OperationRules.WhyNotNative(snapshot), ErrorCode.TooOld);
        return snapshot;
    }
}
