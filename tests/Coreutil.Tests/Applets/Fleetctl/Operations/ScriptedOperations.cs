using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Tests.Applets.Fleetctl.Operations;

/// <summary>Gives the answers that a test sets, for the failures and older releases that no simulated engine shows.</summary>
internal sealed class ScriptedOperations : IOperationsApi
{
    public OperationStatus Status { get; set; } = new("1", OperationKind.Restart, OperationPhase.Running, []);

    public MoveReport Moves { get; set; } = new([], [], []);

    public Deployment? Stored { get; set; }

    public Func<DeployRequest, Deployment> Deploy { get; set; } = _ => throw new NotSupportedException();

    public Func<OperationStatus> Abort { get; set; } = () => throw new NotSupportedException();

    public Dictionary<string, StopLimits> Drains { get; } = [];

    public Task<OperationStatus> BeginAsync(OperationRequest request, CancellationToken cancel) => Task.FromResult(Status);

    public Task<OperationStatus> ReadAsync(string id, CancellationToken cancel) => Task.FromResult(Status);

    public Task<OperationStatus> AbortAsync(string id, CancellationToken cancel) => Task.FromResult(Abort());

    public Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel) => Task.FromResult(Deploy(request));

    public Task<Deployment> RollBackAsync(DeployRequest request, CancellationToken cancel) => throw new NotSupportedException();

    public Task<Deployment[]> ListDeploymentsAsync(CancellationToken cancel) => Task.FromResult<Deployment[]>([Stored!]);

    public Task<Dictionary<string, string>> ReadTextsAsync(int number, CancellationToken cancel) =>
        throw new NotSupportedException();

    public Task<PreviewEnd> EndPreviewAsync(string id, CancellationToken cancel) => throw new NotSupportedException();

    public Task<AppEntry[]> ListAppsAsync(CancellationToken cancel) => throw new NotSupportedException();

    public Task<Shortfall[]> ListShortfallsAsync(CancellationToken cancel) => Task.FromResult<Shortfall[]>([]);

    public Task<ClusterEvent[]> ListChangesAsync(CancellationToken cancel) => throw new NotSupportedException();

    public Task<DeployStatus> ReadDeploymentAsync(int number, CancellationToken cancel) =>
        Task.FromResult(new DeployStatus(Stored!.Progress, Revision: Stored.Plan.Revision));

    public Task<DeployStatus> AbortDeploymentAsync(int number, CancellationToken cancel) => throw new NotSupportedException();

    public Task<MoveReport> PlanMovesAsync(string[] machineIds, int most, int maxUnavailable, CancellationToken cancel) =>
        Task.FromResult(Moves);

    public Task<MoveReport> DrainAsync(string machineId, StopLimits limits, CancellationToken cancel)
    {
        Drains[machineId] = limits;
        return Task.FromResult(Moves);
    }

    public Task<MoveReport> UndrainAsync(string machineId, CancellationToken cancel) => throw new NotSupportedException();

    public Task<MoveReport> RebalanceAsync(RebalanceRequest request, CancellationToken cancel) => Task.FromResult(Moves);

    public Task<Restart> RestartAsync(string unit, RestartRequest request, CancellationToken cancel) =>
        throw new NotSupportedException();

    public Task<Restart> ReadRestartAsync(string unit, string machineId, CancellationToken cancel) =>
        throw new NotSupportedException();

    public Task<MachineLoss[]> ForecastAsync(string? machineId, CancellationToken cancel) => throw new NotSupportedException();

    public Task<RunReport> MarkDoneAsync(string unit, CancellationToken cancel) => throw new NotSupportedException();

    public Task<RunReport[]> ListRunsAsync(string? unit, CancellationToken cancel) => throw new NotSupportedException();
}
