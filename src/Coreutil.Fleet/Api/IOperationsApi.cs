using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api;

/// <summary>
/// Deployments, drains and rebalances. They are additions of coreutil. The methods only begin an operation, and the engine carries it out. A refusal is a
/// <see cref="FleetApiException"/>.
/// </summary>
public interface IOperationsApi
{
    /// <summary>Returns the plan. The deployment has begun, unless the request is a dry run or the plan has no steps.</summary>
    Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel);

    /// <summary>Returns the deployments, oldest first.</summary>
    Task<Deployment[]> ListDeploymentsAsync(CancellationToken cancel);

    Task<DeployStatus> ReadDeploymentAsync(int number, CancellationToken cancel);

    /// <summary>Makes a running deployment restore the old version.</summary>
    Task<DeployStatus> AbortDeploymentAsync(int number, CancellationToken cancel);

    /// <summary>Returns the moves that would empty the machines. Without machines, it returns the moves of a rebalance.</summary>
    Task<MoveReport> PlanMovesAsync(string[] machineIds, int most, CancellationToken cancel);

    Task<MoveReport> SetDrainedAsync(string machineId, bool isDrained, CancellationToken cancel);

    /// <summary>Begins the next move of a rebalance. The report has no current move if the machines are balanced.</summary>
    Task<MoveReport> RebalanceAsync(CancellationToken cancel);
}

public sealed record DeployRequest(ImmutableArray<DeployFile> Files, DeployPace Pace, bool IsDryRun = false, int? Undoes = null);

/// <summary>A unit file by its text, or by its hash if the registry has it.</summary>
public sealed record DeployFile(string Name, string? Text = null, string? Hash = null);

/// <param name="Waiting">The reason why the deployment does not continue at present.</param>
public sealed record DeployStatus(DeployProgress Progress, string? Waiting = null);

/// <param name="Drained">The IDs of all drained machines.</param>
/// <param name="Current">The move that is under way.</param>
/// <param name="Waiting">The reason why no other move begins at present.</param>
/// <param name="Stopping">A unit that is still stopping on one of the machines of a drain.</param>
public sealed record MoveReport(
    ImmutableArray<string> Drained, ImmutableArray<Move> Planned, ImmutableArray<Stay> Stays, Move? Current = null, string? Waiting = null, string? Stopping = null);

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true, UseStringEnumConverter = true)]
[JsonSerializable(typeof(DeployRequest))]
[JsonSerializable(typeof(Deployment[]))]
[JsonSerializable(typeof(DeployStatus))]
[JsonSerializable(typeof(MoveReport))]
[JsonSerializable(typeof(MachineUse))]
internal sealed partial class OperationsApiJson : JsonSerializerContext;
