using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Deployments.Planning;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Engine.Runners;
using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Api;

// The one way to begin, read and abort operations.
public sealed partial class RegistryOperations
{
    private const int MostStatuses = 256;

    private static readonly TimeSpan _creationTimeout = TimeSpan.FromSeconds(5);

    // A status costs a pass of the planner, and a client asks several times a second. It changes only with the snapshot.
    private static readonly ConditionalWeakTable<RegistrySnapshot, ConcurrentDictionary<string, OperationStatus>> _statuses = [];

    public async Task<OperationStatus> BeginAsync(OperationRequest request, CancellationToken cancel) =>
        (await SubmitAsync(request, cancel)).Status;

    /// <summary>Returns the status, and the steps that the engine will probably take. A repeated request has none.</summary>
    public async Task<(OperationStatus Status, ImmutableArray<OperationStep> Planned)> SubmitAsync(
        OperationRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(WhyMalformed(request) ?? OperationRules.WhyBadLimits(request.Limits), ErrorCode.Invalid);
        var snapshot = await ReadNativeAsync(cancel);
        bool needsEngine = request.Kind != OperationKind.Drain || request.Limits.IsSurge;
        ThrowIfRefused(needsEngine && !OperationRules.HasOperations(snapshot) ? OperationRules.TooOld : null, ErrorCode.TooOld);
        if (request.Kind == OperationKind.Drain)
        {
            var moved = WithoutTiesToData(request.Units, snapshot);
            string[]? outages = await WarnOfShutdownAsync([.. request.Machines.Distinct()], request.IsDryRun, moved, cancel);
            return (await PassAsync(request.IsDryRun, PrepareDrain, cancel) with { Warnings = outages }, []);
        }

        string id = $"{request.Kind.ToString().ToLowerInvariant()}-{request.Id ?? Guid.NewGuid().ToString("N")}";
        if (snapshot.Operations.TryGetValue(id, out var known))
        {
            return (StatusOf(known, snapshot), []);
        }

        var files = await ReadFilesAsync(request.Files, cancel);
        await ReplicateAsync(request.IsDryRun ? [] : files.Values, cancel);
        var stored = request with { Files = [.. files.Select(file => new DeployFile(file.Key, Hash: file.Value.Hash))] };
        var operation = new Operation(id, stored, OperationPhase.Running, Finished: [], Pending: [], time.GetUtcNow());
        return request.Kind == OperationKind.Reboot
            ? await BeginRebootAsync(operation, cancel)
            : await PassAsync(request.IsDryRun, now => PrepareSteps(operation, files, now), cancel);

        Change<OperationStatus> PrepareDrain(RegistrySnapshot now) =>
            DrainOf(request.Machines, limit => BeginDrainAsync(request, now, ClusterState.Of(now), limit));
    }

    public async Task<OperationStatus[]> ListAsync(CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        var etcd = snapshot.LastReboot is { IsOpen: true } ? Engine.Etcd?.Peek() : null;
        var gate = await TryReadGateAsync(snapshot, cancel);
        return
        [
            .. snapshot.OpenDeployments.Union(snapshot.Deployments.Values.TakeLast(1)).Select(deployment => StatusOf(deployment, snapshot)),
            .. snapshot.Drained.Select(id => StatusOfDrain([id], snapshot)),
            .. snapshot.Operations.Values.OrderBy(one => one.Time).Select(operation => StatusOf(operation, snapshot, etcd, gate)),
        ];
    }

    public async Task<OperationStatus> ReadAsync(string id, CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        if (snapshot.LastReboot is { } reboot && (id == reboot.Id || id == Operation.LastReboot))
        {
            return StatusOf(reboot, snapshot, Engine.Etcd?.Peek(), await TryReadGateAsync(snapshot, cancel));
        }

        var known = _statuses.GetOrCreateValue(snapshot);
        return known.Count < MostStatuses ? known.GetOrAdd(id, FindFullStatus, snapshot) : FindFullStatus(id, snapshot);
    }

    /// <summary>Adds the requests for which a step waits.</summary>
    private static OperationStatus FindFullStatus(string id, RegistrySnapshot snapshot)
    {
        var status = FindStatus(id, snapshot);
        if (status.Waiting is null || DrainRules.FindDraining(snapshot) is not [_, ..] units)
        {
            return status;
        }

        // Other applications may be stopping too. Those are named only if the present step is not the one that waits.
        string named = units.Contains(status.Current?.Unit) ? status.Current!.Unit : string.Join(", ", units);
        string advice = units.Any(unit => KeepsVisitorsWaiting(unit, snapshot)) ? ". With Surge=true no visitor would wait for them" : "";
        return status with { IsDraining = true, Waiting = $"{status.Waiting}; the requests of {named} end first{advice}" };
    }

    public async Task<OperationStatus> AbortAsync(string id, CancellationToken cancel)
    {
        for (int attempt = 0; attempt < AbortAttempts; attempt++)
        {
            var snapshot = await read(cancel);
            if (id == Operation.LastReboot)
            {
                id = snapshot.LastReboot is { IsOpen: true } reboot ? reboot.Id : throw NotFound("no reboot is under way");
            }

            var operation = snapshot.Operations.GetValueOrDefault(id)
                ?? throw NotFound($"the registry has no restart, scale or rebalance with the ID {id}");
            if (!operation.IsOpen)
            {
                return StatusOf(operation, snapshot);
            }

            var aborted = operation.Halt(OperationReason.Aborted);
            if (await RegistryCall.RunAsync(registry.ChangeOperationAsync(aborted, cancel)) > 0)
            {
                return StatusOf(aborted, snapshot);
            }

            await Task.Delay(_abortPause, time, cancel);
        }

        throw new FleetApiException($"{id} has continued meanwhile: try again");
    }

    private static bool KeepsVisitorsWaiting(string unit, RegistrySnapshot snapshot) =>
        snapshot.Jobs.GetValueOrDefault(unit) is { Requirements.AllowsSurge: false, IsExtra: false, TargetMachine: { } machineId }
        && DrainRules.IsLast(snapshot, unit, machineId);

    private static string? WhyMalformed(OperationRequest request) => request switch
    {
        { HasNull: true } => "a list of the request has null in it",
        { Id: { } id } when ClientId.WhyInvalid(id) is { } invalid => invalid,
        { Kind: OperationKind.Restart, Units.Length: 0 or > OperationRequest.MaxUnits } =>
            $"a restart needs 1 to {OperationRequest.MaxUnits} units",
        { Kind: OperationKind.Drain, Machines: [] } => "a drain needs machines",
        { Kind: OperationKind.Reboot, Machines: [] } => "a reboot needs machines",
        { Kind: not OperationKind.Drain, Limits.IsSurge: true } => "only a drain takes isSurge",
        { Kind: OperationKind.Scale } when ScalePlan.WhyMalformed(request) is { } malformed => malformed,
        { Kind: OperationKind.Rebalance, Count: < 1 } => "the count of a rebalance must be at least 1",
        { Kind: OperationKind.Restart or OperationKind.Scale or OperationKind.Rebalance or OperationKind.Drain or OperationKind.Reboot } =>
            request.Units.Select(UnitName.Refusal).FirstOrDefault(reason => reason is not null),
        _ => "the kind must be Restart, Scale, Rebalance, Drain or Reboot: a deployment begins at x-deployments",
    };

    /// <summary>A restart claims nothing, because <see cref="StopRule"/> decides when each of its instances may stop.</summary>
    private Change<(OperationStatus, ImmutableArray<OperationStep>)> PrepareSteps(
        Operation operation, Dictionary<string, StoredUnit> files, RegistrySnapshot snapshot)
    {
        var (request, state) = (operation.Request, ClusterState.Of(snapshot));
        var planned = Foresee(request, state);
        var scale = request.Kind == OperationKind.Scale ? ProposeScale(planned, files, snapshot) : null;
        var moved = planned.Where(step => step.Action == StepAction.Move).SelectMany(step => step.Units);
        var intent = scale is null ? new("a rebalance", Claims.OfMove(moved, state)) : Intent.Of(scale);
        return new(intent, async cancel =>
        {
            string[]? warnings = scale is null ? null : Enforce(await JudgeAsync(scale, cancel));
            if (request.IsDryRun)
            {
                return (new(operation.Id, request.Kind, OperationPhase.Done, planned) { Warnings = warnings }, []);
            }

            await RegistryCall.RunAsync(() => registry.BeginOperationAsync(operation, files.Values.Distinct(), cancel));
            if (!intent.Needs.IsEmpty)
            {
                await AwaitInstancesAsync([.. planned.Where(step => step.Action == StepAction.Create).Select(step => step.Unit)], cancel);
            }

            return (StatusOf(operation, snapshot) with { Warnings = warnings }, planned);
        });
    }

    /// <summary>The engine creates the instances of a scale. Until then only the request's ticket shows what they take.</summary>
    private async Task AwaitInstancesAsync(string[] names, CancellationToken cancel)
    {
        long begun = time.GetTimestamp();
        while (!names.All((await read(cancel)).Jobs.ContainsKey) && time.GetElapsedTime(begun) < _creationTimeout)
        {
            await Task.Delay(_abortPause, time, cancel);
        }
    }

    private static ImmutableArray<OperationStep> Foresee(OperationRequest request, ClusterState state)
    {
        if (request.Kind == OperationKind.Rebalance)
        {
            int most = Math.Min(request.Count ?? MaxListedMoves, MaxListedMoves);
            return [.. new Rebalancer(state, request.Limits, moved: []).Plan().Take(most).Select(move => move.AsStep())];
        }

        var (steps, refusal) = OperationStages.Plan(request, state);
        bool lacksUnit = request.Units.Except(request.Files.Select(file => file.Name)).Any(unit => !state.Jobs.ContainsKey(unit));
        ThrowIfRefused(refusal, lacksUnit ? ErrorCode.NotFound : ErrorCode.Conflict);
        return steps;
    }

    private async Task<OperationStatus> BeginDrainAsync(
        OperationRequest request, RegistrySnapshot snapshot, ClusterState state, CancellationToken cancel)
    {
        string[] ids = [.. request.Machines.Distinct()];
        Array.ForEach(ids, id => ThrowIfRefused(OperationRules.WhyUnknown(snapshot, id), ErrorCode.NotFound));
        var moves = PlanDrain(state with { Drains = state.Drains.RemoveRange(ids) }, ids, int.MaxValue, request.Limits).Planned;
        var rule = new StopRule(state);
        foreach (var move in moves)
        {
            ThrowIfRefused(MoveStages.WhyLast(move, state, rule) ?? MoveSurge.WhyImpossible(move, state));
            AdmitExtra(move, state, snapshot);
        }

        if (request.IsDryRun)
        {
            var steps = moves.Select(move => MoveSurge.AddTo(move, state).AsStep());
            return new(MoveStatus.IdOfDrain(ids), OperationKind.Drain, OperationPhase.Done, [.. steps]);
        }

        await EvictAsync(FindInWayOfDrain(ids, request.Limits, snapshot), app: null, snapshot, cancel);
        foreach (string id in ids)
        {
            await SetDrainAsync(id, new(request.Limits), cancel);
        }

        return StatusOfDrain(ids, await read(cancel));
    }

    private static OperationStatus FindStatus(string id, RegistrySnapshot snapshot)
    {
        if (id.StartsWith(MoveStatus.DrainPrefix, StringComparison.Ordinal))
        {
            return StatusOfDrain(id[MoveStatus.DrainPrefix.Length..].Split(','), snapshot);
        }

        if (snapshot.Deployments.Values.FirstOrDefault(one => DeploymentStatus.IdOf(one.Number) == id) is { } deployment)
        {
            return StatusOf(deployment, snapshot);
        }

        return snapshot.Operations.TryGetValue(id, out var operation)
            ? StatusOf(operation, snapshot)
            : throw NotFound($"the registry has no operation {id}: it has ended long ago, or no engine has begun it");
    }

    private static OperationStatus StatusOfDrain(string[] ids, RegistrySnapshot snapshot)
    {
        var report = PlanDrain(ClusterState.Of(snapshot), ids, most: 1, StopLimits.Default);
        var drains = snapshot.Drains.Where(drain => ids.Contains(drain.Key)).ToArray();
        var lost = drains.Where(drain => !drain.Value.WasAway).Select(drain => drain.Key).Except(snapshot.Machines.Keys)
            .Where(id => snapshot.Absent.GetValueOrDefault(id) is not { IsGone: true });
        return MoveStatus.OfDrain(ids, report, [.. drains.SelectMany(drain => drain.Value.Moved ?? [])], lost.FirstOrDefault());
    }

    private static OperationStatus StatusOf(Deployment deployment, RegistrySnapshot snapshot)
    {
        var reason = OperationRules.WhyWaiting(snapshot, deployment);
        var state = ClusterState.Of(snapshot);
        bool hasBegun = reason is { Code: ReasonCode.NotHealthy, Unit: { } unit } && state.Jobs.TryGetValue(unit, out var job)
            && !job.Requirements.IsOneTime && state.StateOf(job, reason.Machine) is not null;
        var status = DeploymentStatus.Of(deployment, reason?.Text, snapshot.Jobs);
        bool hasFailed = status.Phase is OperationPhase.Restored or OperationPhase.Halted;
        var unserved = status.IsOver ? Primaries.FindMissing(state, deployment.Plan.Steps.Select(step => step.Unit)) : [];
        var unrestored = status.Phase == OperationPhase.Restored ? FindUnrestored(deployment.Plan, state) : [];
        string[] warnings = [.. unrestored, .. unserved.Select(lack => lack.Text)];
        return status with
        {
            Steps = [.. status.Steps.Select(step => HasFinished(step) ? step with { Note = "it has ended with success" } : step)],
            Unhealthy = hasBegun && !deployment.IsRestoring ? reason : null,
            DownRoutes = FindDownRoutes(deployment.Plan, snapshot),
            OpenRoutes = hasFailed ? FindOpenRoutes(deployment.Plan, snapshot) : null,
            Warnings = warnings.Length == 0 ? null : warnings,
        };

        bool HasFinished(OperationStep step) => step.Note is null && state.Jobs.TryGetValue(step.Unit, out var ended)
            && Readiness.HasFinished(state, ended, step.Machine ?? ended.TargetMachine);
    }

    private static string[] FindUnrestored(DeployPlan plan, ClusterState state)
    {
        var lost = (plan.Files?.Keys.AsEnumerable() ?? []).Union(plan.Steps.Select(step => step.Unit)).Where(new LostMachines(state).Have);
        var gone = plan.Steps.Where(step => step.From is not null && !state.Jobs.ContainsKey(step.Unit)).Select(step => step.Unit);
        return
        [
            .. lost.Select(unit => $"{unit} is on a machine that does not answer: see {Hint.Of("why", unit)}"),
            .. gone.Distinct().Select(unit => $"{unit} was destroyed meanwhile, and does not come back"),
        ];
    }

    /// <summary>Looks at the units that the steps replace or stop. The route of a new unit has never been up.</summary>
    private static string[]? FindDownRoutes(DeployPlan plan, RegistrySnapshot snapshot)
    {
        var replacing = plan.Steps.Where(step => step is { From: not null, IsCheck: false } or { Renames: not null });
        var units = replacing.SelectMany(step => step.Healthy.Add(step.Unit)).ToHashSet(StringComparer.Ordinal);
        var table = new RoutingTable(snapshot);
        var tested = plan.Steps.Where(step => step.TestsService).Select(step => step.Unit).ToHashSet(StringComparer.Ordinal);
        var concerned = table.Routes.Where(one => one.Units.Any(job => (job.IsStopped ? tested : units).Contains(job.Name)));
        string[] down = [.. concerned.Where(one => table.EndpointsOf(one.Units).Length == 0).Select(one => $"{one.Route}")];
        return down.Length == 0 ? null : down;
    }

    private static string[]? FindOpenRoutes(DeployPlan plan, RegistrySnapshot snapshot)
    {
        var state = ClusterState.Of(snapshot);
        var planned =
            from step in plan.Steps
            let unit = state.FindFile(step.To)
            where unit is not null
            select Job.Planned(step.Unit, unit, TargetState.Launched);
        string[] open = [.. LostPasswords.FindStillOpen(planned, new(snapshot)).Select(route => $"{route}")];
        return open.Length == 0 ? null : open;
    }

    private static OperationStatus StatusOf(Operation operation, RegistrySnapshot snapshot, EtcdHealth? etcd = null, GateState? gate = null)
    {
        var state = ClusterState.Of(snapshot);
        var status = new OperationStatus(operation.Id, operation.Request.Kind, operation.Phase, operation.Finished, operation.Reason);
        if (state.Move is { } move && move.Operation == operation.Id)
        {
            return MoveStatus.With(status, move, MoveStages.WhyOpen(move, state));
        }

        status = status with { Current = operation.Phase == OperationPhase.Done ? null : operation.Pending.FirstOrDefault() };
        if (!operation.IsOpen)
        {
            return status;
        }

        string waiting = (operation.IsPlanned ? OperationStages.Next(operation, snapshot, state, etcd, gate) : null) switch
        {
            OperationAction.Wait wait => wait.Reason.Text,
            OperationAction.ChangeDrain change => $"{DataTexts.Label(change.Machine, state)} is about to reboot",
            _ => "the engine has not taken the next step yet",
        };
        return status with { Waiting = waiting };
    }
}
