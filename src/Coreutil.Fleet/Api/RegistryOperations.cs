using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api;

/// <summary>Begins operations in the registry. fleetd's API uses it, and so does fleetctl with --driver=etcd.</summary>
/// <param name="read">Returns the present registry.</param>
internal sealed class RegistryOperations(IRegistry registry, Func<CancellationToken, Task<RegistrySnapshot>> read, TimeProvider time)
    : IOperationsApi
{
    private const int MaxListedMoves = 1000;
    private const int AbortAttempts = 10;
    private static readonly TimeSpan _abortPause = TimeSpan.FromMilliseconds(100);

    public Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel) => DeployAsync(request, by: null, cancel);

    /// <param name="by">The caller, as fleetd has found it out.</param>
    public async Task<Deployment> DeployAsync(DeployRequest request, string? by, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadPace(request.Pace));
        ThrowIfRefused(OperationRules.WhyTooMany(request.Files.Length));
        var given = await ReadFilesAsync(request, cancel);
        var snapshot = await ReadNativeAsync(cancel);
        var secret = ReadSecretChange(request, snapshot);
        var files = secret is null ? DeployFiles.Pin(given, snapshot) : DeployFiles.WithSecret(secret.To, snapshot);
        var (steps, refusal) = OperationRules.PlanDeployment(
            snapshot, files, isRollback: request.Undoes is not null || secret is not null, request.IsDryRun, request.Pace.MaxUnavailable);
        ThrowIfRefused(refusal);

        int number = snapshot.Deployments.Keys.LastOrDefault() + 1;
        ulong knownIndex = snapshot.Jobs.Values.Select(job => job.CreatedIndex).DefaultIfEmpty().Max();
        var plan = new DeployPlan(time.GetUtcNow(), request.Pace, steps, request.Undoes, knownIndex) { Secret = secret, By = by };
        if (request.IsSurge)
        {
            var (extras, obstacle) = SurgePlan.Plan(snapshot, steps, files, request.Pace);
            ThrowIfRefused(obstacle);
            plan = plan with { Surge = extras };
        }

        var deployment = new Deployment(number, plan, DeployProgress.Start);
        if (!request.IsDryRun && steps.IsEmpty && secret is not null)
        {
            await RegistryCall.RunAsync(() => registry.SetCurrentSecretAsync(secret.To, cancel));
        }

        if (request.IsDryRun || steps.IsEmpty)
        {
            return deployment;
        }

        bool hasBegun = await RegistryCall.RunAsync(registry.BeginDeploymentAsync(deployment, files.Values.Distinct(), cancel));
        return hasBegun ? deployment : throw new FleetApiException("another deployment has just begun: see 'fleetctl history'");
    }

    public async Task<Deployment[]> ListDeploymentsAsync(CancellationToken cancel) => [.. (await read(cancel)).Deployments.Values];

    public async Task<ClusterEvent[]> ListChangesAsync(CancellationToken cancel) => ClusterEvents.Changes(await read(cancel));

    public async Task<DeployStatus> ReadDeploymentAsync(int number, CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        var deployment = Find(snapshot, number);
        return new(deployment.Progress, OperationRules.WhyWaiting(snapshot, deployment), deployment.Plan.Revision);
    }

    public async Task<DeployStatus> AbortDeploymentAsync(int number, CancellationToken cancel)
    {
        // The engine advances several times in the first moments of a deployment, and each of its writes can come between.
        for (int attempt = 0; attempt < AbortAttempts; attempt++)
        {
            var deployment = Find(await read(cancel), number);
            if (deployment.Progress.Failure is not null)
            {
                return new(deployment.Progress, Revision: deployment.Plan.Revision);
            }

            if (deployment.Progress.IsOver)
            {
                throw new FleetApiException($"deployment {number} is done: undo it with 'fleetctl rollback {number}'");
            }

            var next = deployment.Progress.Fail("a user aborted it");
            if (await RegistryCall.RunAsync(registry.AdvanceDeploymentAsync(deployment, next, cancel)) > 0)
            {
                return new(next, Revision: deployment.Plan.Revision);
            }

            await Task.Delay(_abortPause, time, cancel);
        }

        throw new FleetApiException($"deployment {number} has continued meanwhile: run the command again");
    }

    public async Task<MoveReport> PlanMovesAsync(string[] machineIds, int most, int maxUnavailable, CancellationToken cancel)
    {
        var limits = StopLimits.Default with { MaxUnavailable = maxUnavailable };
        ThrowIfRefused(OperationRules.WhyBadLimits(limits));
        var state = ClusterState.Of(await read(cancel));
        if (machineIds.Length == 0)
        {
            var planned = most == 0 ? [] : new Rebalancer(state, limits, moved: []).Plan();
            return Report(state, [.. planned.Take(Math.Min(most, MaxListedMoves))]);
        }

        var imagined = machineIds.Except(state.Drains.Keys).Select(id => KeyValuePair.Create(id, new Drain(limits)));
        var drained = state with { Drains = state.Drains.AddRange(imagined) };
        var (moves, stays) = Drains.Plan(drained);
        return Report(state) with
        {
            Planned = [.. moves.Where(move => machineIds.Contains(move.From)).Take(most)],
            Stays = [.. stays.Where(stay => machineIds.Contains(state.Jobs[stay.Unit].TargetMachine))],
            Waiting = OperationRules.WhyNoNextMove(drained),
            Stopping = Drains.FindStopping(state, machineIds),
        };
    }

    public Task<MoveReport> DrainAsync(string machineId, StopLimits limits, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadLimits(limits));
        return SetDrainAsync(machineId, new(limits), cancel);
    }

    public Task<MoveReport> UndrainAsync(string machineId, CancellationToken cancel) => SetDrainAsync(machineId, drain: null, cancel);

    public async Task<MoveReport> RebalanceAsync(RebalanceRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadLimits(request.Limits));
        var state = ClusterState.Of(await ReadNativeAsync(cancel));
        ThrowIfRefused(OperationRules.WhyBusy(state));
        if (state.Move is not null)
        {
            return Report(state);
        }

        if (new Rebalancer(state, request.Limits, request.Moved).Plan(isNow: true).FirstOrDefault() is not { } next)
        {
            return Report(state, [.. new Rebalancer(state, request.Limits, request.Moved).Plan().Take(1)]);
        }

        var move = next with { IsProposed = true };
        if (await RegistryCall.RunAsync(registry.ChangeMoveAsync(null, move, cancel)) == 0)
        {
            throw new FleetApiException("another move has just begun: run the command again");
        }

        return Report(state with { Move = move });
    }

    public async Task<Restart> RestartAsync(string unit, RestartRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(OperationRules.WhyBadLimits(request.Limits));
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
            : RestartStages.WhyNot(state.Jobs[unit], request.Machine, new(state), request.Limits.MaxUnavailable);
        if (obstacle is null && await RegistryCall.RunAsync(registry.ChangeRestartAsync(present, restart, cancel)) > 0)
        {
            return restart;
        }

        return restart with { Stage = RestartStage.Refused, Reason = obstacle ?? Occupied };
    }

    public async Task<Restart> ReadRestartAsync(string unit, string machineId, CancellationToken cancel) =>
        (await read(cancel)).Restarts.GetValueOrDefault(Restart.NameOf(unit, machineId))
        ?? throw new FleetApiException($"the registry has no restart of {unit} on Machine({machineId})");

    public async Task<RunReport[]> ListRunsAsync(string? unit, CancellationToken cancel)
    {
        var state = ClusterState.Of(await read(cancel));
        var jobs = state.Jobs.Values.Where(job => unit is null || job.Name == unit);
        return [.. jobs.Select(job => RunReport.Of(job, state)).OfType<RunReport>()];
    }

    private static SecretChange? ReadSecretChange(DeployRequest request, RegistrySnapshot snapshot)
    {
        if (request.Secret is not { } wanted)
        {
            return null;
        }

        ThrowIfRefused(request.Files.IsEmpty ? null : "a deployment changes either files or a secret");
        return snapshot.Secrets.GetValueOrDefault(wanted.Name) is { Current: { } current } stored && stored.Times.ContainsKey(wanted.Id)
            ? new(current, wanted)
            : throw new FleetApiException($"this value of {wanted.Name} is not in the registry any more: use 'fleetctl secret set'");
    }

    private async Task<MoveReport> SetDrainAsync(string machineId, Drain? drain, CancellationToken cancel)
    {
        var snapshot = await (drain is null ? read(cancel) : ReadNativeAsync(cancel));
        ThrowIfRefused(OperationRules.WhyUnknown(snapshot, machineId));
        await RegistryCall.RunAsync(() => registry.SetDrainAsync(machineId, drain, cancel));
        return Report(ClusterState.Of(await read(cancel)));
    }

    /// <summary>Returns the report of a rebalance with these moves.</summary>
    private static MoveReport Report(ClusterState state, ImmutableArray<Move> planned)
    {
        var report = Report(state) with { Planned = planned };
        bool isFree = state is { Move: null, Deployment: null };
        return isFree && planned is [var first, ..] ? report with { Waiting = MoveStages.WhyNot(first, state, new(state)) } : report;
    }

    private static MoveReport Report(ClusterState state)
    {
        var halted = HaltedDrain.Among(state.Drains);
        return new([.. state.Drains.Keys], Planned: [], Stays: [], state.Move, OperationRules.WhyNoNextMove(state), Halted: halted);
    }

    private async Task<Dictionary<string, StoredUnit>> ReadFilesAsync(DeployRequest request, CancellationToken cancel)
    {
        var files = new Dictionary<string, StoredUnit>(StringComparer.Ordinal);
        var texts = new Dictionary<string, string?>(StringComparer.Ordinal);
        foreach (var file in request.Files)
        {
            var unit = await ReadFileAsync(file ?? throw new FleetApiException("a file is null"), texts, cancel);
            if (!files.TryAdd(file.Name, unit) && files[file.Name] != unit)
            {
                throw new FleetApiException($"{file.Name} is given twice, with different contents");
            }
        }

        return files;
    }

    /// <param name="texts">The files that were read already, by hash. The instances of a rollback share one.</param>
    private async Task<StoredUnit> ReadFileAsync(DeployFile file, Dictionary<string, string?> texts, CancellationToken cancel)
    {
        ThrowIfRefused(UnitName.Refusal(file.Name));
        string? text = file.Text;
        if (text is null && file.Hash is { Length: 40 } hash && hash.All(char.IsAsciiHexDigit) && !texts.TryGetValue(hash, out text))
        {
            texts[hash] = text = await RegistryCall.RunAsync(registry.ReadUnitAsync(hash, cancel));
        }

        if (text is null)
        {
            throw new FleetApiException($"{file.Name}: this version is not in the registry any more: deploy its file");
        }

        var options = UnitText.Read(text);
        var (unit, refusal) = options.IsEmpty ? (null, "the file has no settings") : UnitText.FromOptions(file.Name, options);
        return unit ?? throw new FleetApiException($"{file.Name}: {refusal}");
    }

    private async Task<RegistrySnapshot> ReadNativeAsync(CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        ThrowIfRefused(OperationRules.WhyNotNative(snapshot));
        return snapshot;
    }

    private static Deployment Find(RegistrySnapshot snapshot, int number) =>
        snapshot.Deployments.GetValueOrDefault(number)
        ?? throw new FleetApiException($"deployment {number} is not in the registry: see 'fleetctl history'");
}
