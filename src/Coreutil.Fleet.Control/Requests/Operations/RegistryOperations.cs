using System.Collections.Immutable;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Applications.Requests;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Uploads;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests.Operations;

/// <summary>
/// Passes each request for an operation to the class of this folder that answers it. fleetd's API uses it, and so does fleetctl with
/// --driver=etcd.
/// </summary>
/// <param name="read">Returns the present registry.</param>
public sealed class RegistryOperations(IRegistry registry, Func<CancellationToken, Task<RegistrySnapshot>> read, TimeProvider time)
    : IOperationsApi
{
    /// <inheritdoc cref="OperationContext.Files"/>
    public IFilesApi? Files { get; init; }

    /// <inheritdoc cref="OperationContext.Key"/>
    public SecretKeys? Key { get; init; }

    public Requester Requester { get; init; }

    /// <inheritdoc cref="OperationContext.Engine"/>
    public EngineSettings Engine { get; init; } = new();

    /// <inheritdoc cref="OperationContext.RecordSideEffect"/>
    public Action<string> RecordSideEffect { get; init; } = _ => { };

    public CommandQueue Queue => Context.Queue;

    private OperationContext Context => field ??= new(registry, read, time)
    {
        Files = Files,
        Key = Key,
        Requester = Requester,
        Engine = Engine,
        RecordSideEffect = RecordSideEffect,
    };

    /// <inheritdoc cref="IFleetApi.JudgeAsync"/>
    public Task<Verdict> JudgeAsync(AdmissionRequest request, CancellationToken cancel) =>
        new UnitAdmission(Context).JudgeAsync(request, cancel);

    /// <inheritdoc cref="UnitAdmission.ChangeUnitAsync"/>
    public Task<TargetState?> ChangeUnitAsync(string name, UnitChange change, RegistrySnapshot seen, CancellationToken cancel) =>
        new UnitAdmission(Context).ChangeUnitAsync(name, change, seen, cancel);

    /// <inheritdoc cref="OperationRequests.SubmitAsync"/>
    public Task<(OperationStatus Status, ImmutableArray<OperationStep> Planned)> SubmitAsync(
        OperationRequest request, CancellationToken cancel) => new OperationRequests(Context).SubmitAsync(request, cancel);

    public async Task<OperationStatus> BeginAsync(OperationRequest request, CancellationToken cancel) =>
        (await SubmitAsync(request, cancel)).Status;

    public Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel) =>
        new DeployRequests(Context).DeployAsync(request, cancel);

    public Task<Deployment> RollBackAsync(DeployRequest request, CancellationToken cancel) =>
        new RollbackRequests(Context).RollBackAsync(request, cancel);

    public Task<Dictionary<string, string>> ReadTextsAsync(int number, CancellationToken cancel) =>
        new DeploymentRecords(Context).ReadTextsAsync(number, cancel);

    public Task<DeployStatus> ReadDeploymentAsync(int number, CancellationToken cancel) =>
        new DeploymentRecords(Context).ReadAsync(number, cancel);

    public Task<DeployStatus> AbortDeploymentAsync(int number, CancellationToken cancel) =>
        new DeploymentRecords(Context).AbortAsync(number, cancel);

    public Task<PreviewEnd> EndAppAsync(string id, bool isPreview, CancellationToken cancel) =>
        new DestroyRequests(Context).EndAsync(id, cancel);

    public Task<MaintenanceChange> SetMaintenanceAsync(string app, bool isClosed, CancellationToken cancel) =>
        new MaintenanceRequests(Context).SetAsync(app, isClosed, cancel);

    public Task<OperationStatus[]> ListAsync(CancellationToken cancel) => new StatusReader(Context).ListAsync(cancel);

    public Task<OperationStatus> ReadAsync(string id, CancellationToken cancel) =>
        new StatusReader(Context).ReadAsync(id, cancel);

    public Task<OperationStatus> AbortAsync(string id, CancellationToken cancel) =>
        new OperationRequests(Context).AbortAsync(id, cancel);

    public Task<MoveReport> DrainAsync(string machineId, StopLimits limits, CancellationToken cancel) =>
        new DrainRequests(Context).DrainAsync(machineId, limits, cancel);

    public Task<MoveReport> UndrainAsync(string machineId, CancellationToken cancel) =>
        new DrainRequests(Context).UndrainAsync(machineId, cancel);

    public Task<MoveReport> RebalanceAsync(RebalanceRequest request, CancellationToken cancel) =>
        new RebalanceRequests(Context).RebalanceAsync(request, cancel);

    public Task<MachineLoss[]> ForecastAsync(string? machineId, CancellationToken cancel) =>
        new Forecasts(Context).ForecastAsync(machineId, cancel);

    public Task<Restart> RestartAsync(string unit, RestartRequest request, CancellationToken cancel) =>
        new RestartRequests(Context).RestartAsync(unit, request, cancel);

    public Task<Restart> ReadRestartAsync(string unit, string machineId, CancellationToken cancel) =>
        new RestartRequests(Context).ReadAsync(unit, machineId, cancel);

    public Task<RunReport[]> ListRunsAsync(string? unit, CancellationToken cancel) =>
        new JobRunRecords(Context).ListAsync(unit, cancel);

    public Task<RunReport> MarkDoneAsync(string unit, CancellationToken cancel) =>
        new JobRunRecords(Context).MarkDoneAsync(unit, cancel);

    public async Task<MoveReport> PlanMovesAsync(string[] machineIds, int most, int maxUnavailable, CancellationToken cancel)
    {
        var limits = StopLimits.Default with { MaxUnavailable = maxUnavailable };
        ThrowIfRefused(OperationRules.WhyBadLimits(limits), ErrorCode.Invalid);
        return machineIds.Length == 0
            ? await new RebalanceRequests(Context).PlanAsync(most, limits, cancel)
            : await new DrainRequests(Context).PlanAsync(machineIds, most, limits, cancel);
    }

    public async Task<Deployment[]> ListDeploymentsAsync(CancellationToken cancel) => [.. (await read(cancel)).Deployments.Values];

    public async Task<ClusterEvent[]> ListChangesAsync(CancellationToken cancel) => ClusterEvents.Changes(await read(cancel));

    public async Task<Shortfall[]> ListShortfallsAsync(CancellationToken cancel) => Shortfall.FindAll(ClusterState.Of(await read(cancel)));

    public async Task<AppEntry[]> ListAppsAsync(CancellationToken cancel)
    {
        var snapshot = await read(cancel);
        var units = snapshot.Jobs.Values.Where(job => job.App is not null).ToLookup(job => job.App!, job => job.Name);
        var previews = snapshot.Previews.Values.Where(preview => !preview.IsRemoved).Select(preview => preview.App);
        var withRuns = snapshot.Apps.Values.Where(app => snapshot.IsMigrated && AppRecords.KeepsRuns(app, snapshot));
        var names = units.Select(app => app.Key).Union(previews).Union(withRuns.Select(app => app.Name));
        return [.. names.Select(app => new AppEntry(app, [.. units[app]], snapshot.FindPreview(app), IdOf(app)))];

        string? IdOf(string app) => snapshot.IsMigrated && snapshot.Apps.GetValueOrDefault(app) is { State: not AppState.Ended } found
            ? found.Id
            : null;
    }
}
