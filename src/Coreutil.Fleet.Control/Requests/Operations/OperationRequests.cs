using System.Collections.Immutable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications.Planning;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests.Operations;

/// <summary>Begins and aborts restarts, scales, rebalances, drains and reboots.</summary>
internal sealed class OperationRequests(OperationContext context)
{
    private static readonly TimeSpan _creationTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Returns the status, and the steps that the engine will probably take. A repeated request has none.</summary>
    public async Task<(OperationStatus Status, ImmutableArray<OperationStep> Planned)> SubmitAsync(
        OperationRequest request, CancellationToken cancel)
    {
        ThrowIfRefused(WhyMalformed(request) ?? OperationRules.WhyBadLimits(request.Limits), ErrorCode.Invalid);
        var snapshot = await context.ReadNativeAsync(cancel);
        bool needsEngine = request.Kind != OperationKind.Drain || request.Limits.IsSurge;
        ThrowIfRefused(needsEngine && !OperationRules.HasOperations(snapshot) ? OperationRules.NoEngine : null, ErrorCode.TooOld);
        if (request.Kind == OperationKind.Drain)
        {
            return (await new DrainRequests(context).BeginAsync(request, snapshot, cancel), []);
        }

        string id = $"{request.Kind.ToString().ToLowerInvariant()}-{request.Id ?? Guid.NewGuid().ToString("N")}";
        if (snapshot.Operations.TryGetValue(id, out var known))
        {
            return (OperationStatuses.Of(known, snapshot), []);
        }

        var given = new GivenFiles(context);
        var files = await given.ReadAsync(request.Files, cancel);
        await given.ReplicateAsync(request.IsDryRun ? [] : files.Values, cancel);
        var stored = request with { Files = [.. files.Select(file => new DeployFile(file.Key, Hash: file.Value.Hash))] };
        var operation = new Operation(id, stored, OperationPhase.Running, Finished: [], Pending: [], context.Time.GetUtcNow())
        {
            Command = context.Requester.TicketId,
        };
        return request.Kind == OperationKind.Reboot
            ? await new RebootRequests(context).BeginAsync(operation, cancel)
            : await context.PassAsync(request.IsDryRun, now => PrepareSteps(operation, files, now), cancel);
    }

    public async Task<OperationStatus> AbortAsync(string id, CancellationToken cancel)
    {
        for (int attempt = 0; attempt < OperationContext.AbortAttempts; attempt++)
        {
            var snapshot = await context.ReadAsync(cancel);
            if (id == Operation.LastReboot)
            {
                id = snapshot.LastReboot is { IsOpen: true } reboot ? reboot.Id : throw NotFound("no reboot is under way");
            }

            var operation = snapshot.Operations.GetValueOrDefault(id)
                ?? throw NotFound($"the registry has no restart, scale or rebalance with the ID {id}");
            if (!operation.IsOpen)
            {
                return OperationStatuses.Of(operation, snapshot);
            }

            var aborted = operation.Halt(OperationReason.Aborted);
            if (await RegistryCall.RunAsync(context.Registry.ChangeOperationAsync(aborted, cancel)) > 0)
            {
                return OperationStatuses.Of(aborted, snapshot);
            }

            await context.PauseAsync(cancel);
        }

        throw new FleetApiException($"{id} has continued meanwhile: try again");
    }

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
        var planned = OperationSteps.Foresee(request, state);
        var scale = request.Kind == OperationKind.Scale ? OperationSteps.ProposeScale(planned, files, snapshot) : null;
        var moved = planned.Where(step => step.Action == StepAction.Move).SelectMany(step => step.Units);
        var intent = scale is null ? new("a rebalance", Claims.OfMove(moved, state)) : Intent.Of(scale);
        return new(intent, async cancel =>
        {
            var verdict = scale is null ? new() : await new UnitAdmission(context).JudgeAsync(scale, cancel);
            string[]? notes = UnitAdmission.Enforce(verdict);
            if (request.IsDryRun)
            {
                return (new(operation.Id, request.Kind, OperationPhase.Done, planned) { Notes = notes }, []);
            }

            await RegistryCall.RunAsync(() => context.Registry.BeginOperationAsync(operation, files.Values.Distinct(), cancel));
            if (scale is not null)
            {
                await context.Queue.EndAnnouncementAsync(cancel);
            }

            if (!intent.Needs.IsEmpty)
            {
                await AwaitInstancesAsync([.. planned.Where(step => step.Action == StepAction.Create).Select(step => step.Unit)], cancel);
            }

            return (OperationStatuses.Of(operation, snapshot) with { Notes = notes }, planned);
        });
    }

    /// <summary>The engine creates the instances of a scale. Until then only the request's ticket shows what they take.</summary>
    private async Task AwaitInstancesAsync(string[] names, CancellationToken cancel)
    {
        long begun = context.Time.GetTimestamp();
        while (!names.All((await context.ReadAsync(cancel)).Jobs.ContainsKey) && context.Time.GetElapsedTime(begun) < _creationTimeout)
        {
            await context.PauseAsync(cancel);
        }
    }
}
