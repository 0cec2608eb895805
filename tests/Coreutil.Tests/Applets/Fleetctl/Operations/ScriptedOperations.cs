using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Applets.Fleetctl.Operations;

/// <summary>Gives the answers that a test sets, for the failures that no simulated engine shows.</summary>
internal sealed class ScriptedOperations : IOperationsApi
{
    public OperationStatus Status { get; set; } = new("1", OperationKind.Restart, OperationPhase.Running, []);

    public Func<OperationStatus> Abort { get; set; } = () => throw new NotSupportedException();

    public Task<OperationStatus> BeginAsync(OperationRequest request, CancellationToken cancel) => Task.FromResult(Status);

    public Task<OperationStatus> ReadAsync(string id, CancellationToken cancel) => Task.FromResult(Status);

    public Task<OperationStatus> AbortAsync(string id, CancellationToken cancel) => Task.FromResult(Abort());

    public Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel) => throw new NotSupportedException();

    public Task<Deployment> RollBackAsync(DeployRequest request, CancellationToken cancel) => throw new NotSupportedException();

    public Task<Deployment[]> ListDeploymentsAsync(CancellationToken cancel) => throw new NotSupportedException();

    public Task<Dictionary<string, string>> ReadTextsAsync(int number, CancellationToken cancel) =>
        throw new NotSupportedException();

    public Task<PreviewEnd> EndAppAsync(string id, bool isPreview, CancellationToken cancel) => throw new NotSupportedException();

    public Task<AppEntry[]> ListAppsAsync(CancellationToken cancel) => throw new NotSupportedException();

    public Task<Shortfall[]> ListShortfallsAsync(CancellationToken cancel) => Task.FromResult<Shortfall[]>([]);

    public Task<ClusterEvent[]> ListChangesAsync(CancellationToken cancel) => throw new NotSupportedException();

    public Task<DeployStatus> ReadDeploymentAsync(int number, CancellationToken cancel) => throw new NotSupportedException();

    public Task<DeployStatus> AbortDeploymentAsync(int number, CancellationToken cancel) => throw new NotSupportedException();

    public Task<MoveReport> PlanMovesAsync(string[] machineIds, int most, int maxUnavailable, CancellationToken cancel) =>
        throw new NotSupportedException();

    public Task<MoveReport> UndrainAsync(string machineId, CancellationToken cancel) => throw new NotSupportedException();

    public Task<MachineLoss[]> ForecastAsync(string? machineId, CancellationToken cancel) => throw new NotSupportedException();

    public Task<MaintenanceChange> SetMaintenanceAsync(string app, bool isClosed, CancellationToken cancel) =>
        throw new NotSupportedException();

    public Task<RunReport> MarkDoneAsync(string unit, CancellationToken cancel) => throw new NotSupportedException();

    public Task<RunReport[]> ListRunsAsync(string? unit, CancellationToken cancel) => throw new NotSupportedException();
}
