using System.Collections.Immutable;
using System.Text.Json;
using Coreutil.Core.Tasks;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

// The writes of deployments, drains, moves and restarts.
public sealed partial class EtcdRegistry
{
    private const int Writers = 16;

    /// <summary>An operation that no engine has admitted in this time must not surprise anybody later.</summary>
    private static readonly TimeSpan _proposalTtl = TimeSpan.FromMinutes(1);

    /// <summary>Ends a scale that waits for a machine after its client has gone.</summary>
    private static readonly TimeSpan _openTtl = TimeSpan.FromDays(1);

    private static readonly TimeSpan _resultTtl = TimeSpan.FromMinutes(10);

    public async Task<Deployment?> BeginDeploymentAsync(Deployment deployment, IEnumerable<StoredUnit> files, CancellationToken cancel)
    {
        await Waiting.EachAsync(files, Writers, file => StoreUnitAsync(file, cancel));
        string plan = JsonSerializer.Serialize(deployment.Plan, OperationJson.Default.DeployPlan);
        string key = paths.DeployPlan(deployment.Number);
        if (await SwapAsync(key, text => text is null, plan, cancel) > 0)
        {
            return null;
        }

        return OperationJson.ReadDeployment(deployment.Number, (await keys.FindAsync(key, cancel))?.Value, progressText: null);
    }

    public Task ForgetDeploymentsAsync(IEnumerable<int> numbers, CancellationToken cancel) =>
        Waiting.EachAsync(numbers, Writers, number => TryDeleteAsync(paths.Deployment(number), new(IsRecursive: true), cancel));

    public Task NoteForcedStopAsync(ForcedStop stop, CancellationToken cancel)
    {
        string json = JsonSerializer.Serialize(stop, OperationJson.Default.ForcedStop);
        return keys.SetAsync(paths.ForcedStop(stop.Unit, stop.Machine), json, new(Ttl: ForcedStop.Kept), cancel);
    }

    public async Task<ForcedStop[]> ListForcedStopsAsync(CancellationToken cancel) =>
    [
        .. (await keys.ListFilesAsync(paths.ForcedStops, cancel)).OrderBy(node => node.ModifiedIndex)
            .Select(node => OperationJson.TryRead(node.Value, OperationJson.Default.ForcedStop)).OfType<ForcedStop>(),
    ];

    public Task<ulong> AdvanceDeploymentAsync(Deployment deployment, DeployProgress wanted, CancellationToken cancel) => SwapAsync(
        paths.DeployProgress(deployment.Number),
        text => OperationJson.ReadProgress(text) == deployment.Progress,
        JsonSerializer.Serialize(wanted, OperationJson.Default.DeployProgress),
        cancel);

    public Task<ulong> ReplanDeploymentAsync(Deployment deployment, ImmutableArray<DeployStep> steps, CancellationToken cancel)
    {
        var json = OperationJson.Default.DeployPlan;
        var plan = deployment.Plan with { Steps = steps, Revision = deployment.Plan.Revision + 1 };
        return SwapAsync(
            paths.DeployPlan(deployment.Number),
            text => OperationJson.TryRead(text, json)?.Revision == deployment.Plan.Revision,
            JsonSerializer.Serialize(plan, json),
            cancel);
    }

    public async Task<ulong> ChangeVersionAsync(
        string name, JobVersion? present, JobVersion? wanted, TargetState firstTarget, CancellationToken cancel)
    {
        if (present is null && await keys.FindAsync(paths.JobObject(name), cancel) is null)
        {
            // The object comes last, so that the job never exists without its target state.
            await SetTargetStateAsync(name, firstTarget, cancel);
        }

        string? value = wanted is null ? null : RegistryJson.WriteJobObject(name, wanted);
        bool IsPresent(string? text) => (text is null ? null : RegistryJson.ReadJobVersion(text)) == present;
        ulong index = await SwapAsync(paths.JobObject(name), IsPresent, value, cancel);
        if (index > 0 && wanted is null)
        {
            await DestroyJobAsync(name, cancel);
        }

        return index;
    }

    public async Task<ulong> ChangeFileAsync(string name, JobVersion? present, StoredUnit? wanted, CancellationToken cancel)
    {
        if (wanted is not null)
        {
            await StoreUnitAsync(wanted, cancel);
        }

        if (present is null)
        {
            await BeginRunsAsync(name, record: null, cancel);
        }

        return await ChangeVersionAsync(name, present, wanted is null ? null : JobVersion.Of(wanted.Hash), TargetState.Launched, cancel);
    }

    public Task<ulong> ChangeMoveAsync(Move? present, Move? wanted, CancellationToken cancel) => SwapAsync(
        paths.Move,
        text => OperationJson.ReadMove(text)?.IsSame(present) ?? present is null,
        wanted is null ? null : JsonSerializer.Serialize(wanted, OperationJson.Default.Move),
        cancel);

    public async Task<ulong> SetPreparationsAsync(ImmutableArray<Preparation> preparations, CancellationToken cancel) =>
        (await keys.SetAsync(paths.Preparations, OperationJson.WritePreparations(preparations), new(), cancel)).Node.ModifiedIndex;

    public async Task<ulong> SetTicketAsync(string id, Ticket ticket, TimeSpan ttl, bool isRenewal, CancellationToken cancel)
    {
        string value = JsonSerializer.Serialize(ticket, OperationJson.Default.Ticket);
        var write = keys.SetAsync(paths.Ticket(id), value, new(ttl, PrevExist: isRenewal ? true : null), cancel);
        return (await EchoAsync(write, cancel)).Node.ModifiedIndex;
    }

    public Task RemoveTicketAsync(string id, CancellationToken cancel) => TryDeleteAsync(paths.Ticket(id), new(), cancel);

    public Task SetDrainAsync(string machineId, Drain? drain, CancellationToken cancel)
    {
        if (drain is null)
        {
            return TryDeleteAsync(paths.Drained(machineId), new(), cancel);
        }

        string value = JsonSerializer.Serialize(drain, OperationJson.Default.Drain);
        return EchoAsync(keys.SetAsync(paths.Drained(machineId), value, new(), cancel), cancel);
    }

    public Task<ulong> ChangeDrainAsync(string machineId, Drain? present, Drain? wanted, CancellationToken cancel)
    {
        return SwapAsync(paths.Drained(machineId), IsPresent, Write(wanted), cancel);

        bool IsPresent(string? text) => Write(text is null ? null : OperationJson.ReadDrain(text)) == Write(present);

        static string? Write(Drain? drain) => drain is null ? null : JsonSerializer.Serialize(drain, OperationJson.Default.Drain);
    }

    public async Task BeginOperationAsync(Operation operation, IEnumerable<StoredUnit> files, CancellationToken cancel)
    {
        await Waiting.EachAsync(files, Writers, file => StoreUnitAsync(file, cancel));
        string value = JsonSerializer.Serialize(operation, OperationJson.Default.Operation);
        await SwapAsync(paths.Operation(operation.Id), text => text is null, value, cancel, _proposalTtl);
    }

    public Task<ulong> ChangeOperationAsync(Operation changed, CancellationToken cancel) => SwapAsync(
        paths.Operation(changed.Id),
        text => OperationJson.ReadOperation(text)?.Revision == changed.Revision,
        JsonSerializer.Serialize(changed with { Revision = changed.Revision + 1 }, OperationJson.Default.Operation),
        cancel,
        changed.IsOpen ? _openTtl : _resultTtl);

    public Task<ulong> ChangeRestartAsync(Restart? present, Restart wanted, CancellationToken cancel)
    {
        // A missing key fits a restart that has ended, because its result may have expired a moment ago.
        bool IsPresent(string? text) => OperationJson.ReadRestart(text) is { } found
            ? (found.Id, found.Stage) == (present?.Id, present?.Stage)
            : present is null or { Stage: not RestartStage.Proposed, IsUnderWay: false } || wanted.Stage == RestartStage.Proposed;

        TimeSpan? ttl = wanted.Stage switch
        {
            RestartStage.Proposed => _proposalTtl,
            RestartStage.Stopping or RestartStage.Starting => null,
            _ => _resultTtl,
        };
        string value = JsonSerializer.Serialize(wanted, OperationJson.Default.Restart);
        return SwapAsync(paths.Restart(wanted.Name), IsPresent, value, cancel, ttl);
    }

    private async Task<ulong> SwapAsync(
        string key, Func<string?, bool> isExpected, string? value, CancellationToken cancel, TimeSpan? ttl = null)
    {
        var found = await keys.FindAsync(key, cancel);
        ulong index = isExpected(found?.Value) ? await keys.SwapAsync(key, found, value, cancel, ttl) : 0;
        await mirror.WaitForIndexAsync(index, _longestEcho, cancel);
        return index;
    }
}
