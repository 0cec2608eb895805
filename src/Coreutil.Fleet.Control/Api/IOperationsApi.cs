using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Failover;
using Coreutil.Fleet.Inspection;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api;

/// <summary>
/// Deployments, drains, rebalances and restarts. They are additions of coreutil. The methods only begin an operation, and the engine
/// carries it out. A refusal is a <see cref="FleetApiException"/>.
/// </summary>
public interface IOperationsApi
{
    /// <summary>Begins a restart, a scale, a rebalance, a drain or a reboot.</summary>
    Task<OperationStatus> BeginAsync(OperationRequest request, CancellationToken cancel);

    /// <summary>Reads an operation of any kind.</summary>
    Task<OperationStatus> ReadAsync(string id, CancellationToken cancel);

    /// <summary>Ends a restart, a scale, a rebalance or a reboot after its present step.</summary>
    Task<OperationStatus> AbortAsync(string id, CancellationToken cancel);

    /// <summary>Returns the plan. The deployment has begun, unless the request is a dry run or the plan has no steps.</summary>
    Task<Deployment> DeployAsync(DeployRequest request, CancellationToken cancel);

    /// <summary>Plans the deployment that undoes <see cref="DeployRequest.Undoes"/>, and begins it in the same way.</summary>
    Task<Deployment> RollBackAsync(DeployRequest request, CancellationToken cancel);

    /// <summary>Returns the deployments, oldest first.</summary>
    Task<Deployment[]> ListDeploymentsAsync(CancellationToken cancel);

    /// <summary>Returns the old and the new unit files of a deployment, by their hashes.</summary>
    Task<Dictionary<string, string>> ReadTextsAsync(int number, CancellationToken cancel);

    Task<AppEntry[]> ListAppsAsync(CancellationToken cancel);

    /// <summary>Begins the removal of an application or a preview. Repeat the request until that has ended.</summary>
    Task<PreviewEnd> EndAppAsync(string id, bool isPreview, CancellationToken cancel);

    /// <summary>Closes an application, or opens it again. The overview shows when its ingresses and timers have followed.</summary>
    Task<MaintenanceChange> SetMaintenanceAsync(string app, bool isClosed, CancellationToken cancel);

    /// <summary>Returns the launched units that do not work, and will not without a further command.</summary>
    Task<Shortfall[]> ListShortfallsAsync(CancellationToken cancel);

    /// <summary>Returns who has changed what, newest first.</summary>
    Task<ClusterEvent[]> ListChangesAsync(CancellationToken cancel);

    Task<DeployStatus> ReadDeploymentAsync(int number, CancellationToken cancel);

    /// <summary>Makes a running deployment restore the old version.</summary>
    Task<DeployStatus> AbortDeploymentAsync(int number, CancellationToken cancel);

    /// <summary>Returns the moves that would empty the machines. Without machines, it returns the moves of a rebalance.</summary>
    Task<MoveReport> PlanMovesAsync(string[] machineIds, int most, int maxUnavailable, CancellationToken cancel);

    /// <summary>Returns what the loss of this machine would take down. Null stands for each machine in turn.</summary>
    Task<MachineLoss[]> ForecastAsync(string? machineId, CancellationToken cancel);

    Task<MoveReport> UndrainAsync(string machineId, CancellationToken cancel);

    /// <summary>Turns the failed or unknown run of a job into a success.</summary>
    Task<RunReport> MarkDoneAsync(string unit, CancellationToken cancel);

    /// <summary>Returns the jobs and timers with their last runs.</summary>
    /// <param name="unit">Selects one of them. Null: all.</param>
    Task<RunReport[]> ListRunsAsync(string? unit, CancellationToken cancel);
}

/// <param name="Moved">The units that this rebalance has moved already. They stay where they are.</param>
public sealed record RebalanceRequest(StopLimits Limits, ImmutableArray<string> Moved);

public sealed record RestartRequest(string Id, string Machine, StopLimits Limits);

public sealed record DeployRequest(ImmutableArray<DeployFile> Files, DeployPace Pace, bool IsDryRun = false, int? Undoes = null)
{
    /// <summary>A stored value that all units which use its secret get. Such a request has no files.</summary>
    public SecretVersion? Secret { get; init; }

    /// <summary>Asks for extra instances. A fleetd that knows this field sets <see cref="DeployPlan.Surge"/>.</summary>
    public bool IsSurge { get; init; }

    /// <summary>The application that gets the units. A fleetd that does not list applications ignores this and what follows.</summary>
    public string? App { get; init; }

    /// <summary>The files are all that the application has, so the answer names its other units.</summary>
    public bool IsWhole { get; init; }

    /// <summary>Removes those other units after success.</summary>
    public bool IsPruning { get; init; }

    /// <summary>Further units to remove after success.</summary>
    public string[] Remove { get => field ?? []; init; }

    /// <summary>The units that <see cref="IOperationsApi.RollBackAsync"/> takes back. Null: all.</summary>
    public string[]? Units { get; init; }

    /// <summary>Asks for <see cref="Deployment.Texts"/>.</summary>
    public bool WithTexts { get; init; }

    /// <summary>The <see cref="Preview.Lifetime"/>. Zero makes the application permanent, and null leaves it as it is.</summary>
    public TimeSpan? Expire { get; init; }

    /// <summary>Adds to what the application shares on purpose.</summary>
    public string[]? Shares { get; init; }

    /// <summary>The data that this deployment may leave behind, by the names that its refusal gives.</summary>
    public string[]? Abandons { get; init; }

    /// <summary>Refuses an application that shares anything else with a permanent one, also if no file changes.</summary>
    public bool? IsIsolated { get; init; }

    public string? Commit { get; init; }

    public string? Message { get; init; }
}

/// <param name="Id">Null while an engine of the previous release may lead, which would not remove the application.</param>
public sealed record AppEntry(string Name, ImmutableArray<string> Units, Preview? Preview = null, string? Id = null);

/// <param name="HasChanged">False if the application was in that state already.</param>
public sealed record MaintenanceChange(bool HasChanged);

/// <param name="Warnings">Names each machine that has not deleted its data yet.</param>
public sealed record PreviewEnd(bool IsRemoved, string[] Warnings);

/// <param name="Waiting">The reason why the deployment does not continue at present.</param>
/// <param name="Revision">The revision of the plan that the progress refers to.</param>
public sealed record DeployStatus(DeployProgress Progress, string? Waiting = null, int Revision = 0);

/// <param name="Drained">The IDs of all drained machines.</param>
/// <param name="Current">The move that is under way.</param>
/// <param name="Waiting">The reason why no other move begins at present.</param>
/// <param name="Stopping">A unit that is still stopping on one of the machines of a drain.</param>
/// <param name="Halted">The drains that have failed.</param>
public sealed record MoveReport(
    ImmutableArray<string> Drained, ImmutableArray<Move> Planned, ImmutableArray<Stay> Stays, Move? Current = null, string? Waiting = null,
    string? Stopping = null, HaltedDrain[]? Halted = null)
{
    /// <summary>What is down while the machines are off, or null.</summary>
    public string[]? Warnings { get; init; }

    /// <summary>What else the drain would do, or null.</summary>
    public string[]? Notes { get; init; }
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
    RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true, UseStringEnumConverter = true)]
[JsonSerializable(typeof(OperationRequest))]
[JsonSerializable(typeof(OperationStatus[]))]
[JsonSerializable(typeof(SecretsRequest))]
[JsonSerializable(typeof(DeployRequest))]
[JsonSerializable(typeof(Deployment[]))]
[JsonSerializable(typeof(AdmissionRequest))]
[JsonSerializable(typeof(Verdict))]
[JsonSerializable(typeof(AppEntry[]))]
[JsonSerializable(typeof(PreviewEnd))]
[JsonSerializable(typeof(MaintenanceChange))]
[JsonSerializable(typeof(Cancellation))]
[JsonSerializable(typeof(QueuedCommand[]))]
[JsonSerializable(typeof(Shortfall[]))]
[JsonSerializable(typeof(ClusterEvent[]))]
[JsonSerializable(typeof(DeployStatus))]
[JsonSerializable(typeof(MoveReport))]
[JsonSerializable(typeof(MachineLoss[]))]
[JsonSerializable(typeof(StopLimits))]
[JsonSerializable(typeof(RebalanceRequest))]
[JsonSerializable(typeof(RestartRequest))]
[JsonSerializable(typeof(Restart))]
[JsonSerializable(typeof(RunReport[]))]
[JsonSerializable(typeof(SecretEntry[]))]
[JsonSerializable(typeof(SecretValue))]
[JsonSerializable(typeof(SecretReceipt))]
[JsonSerializable(typeof(Availability))]
[JsonSerializable(typeof(DataCopy[]))]
[JsonSerializable(typeof(DataNotice[]))]
[JsonSerializable(typeof(DataChoice))]
[JsonSerializable(typeof(DataChoiceResult))]
[JsonSerializable(typeof(DataPresence))]
[JsonSerializable(typeof(DataSelection))]
[JsonSerializable(typeof(BackupReport[]))]
[JsonSerializable(typeof(FormerMachine[]))]
[JsonSerializable(typeof(ForcedStop[]))]
[JsonSerializable(typeof(MachineUsage[]))]
[JsonSerializable(typeof(MachineUse))]
[JsonSerializable(typeof(AlertRequest))]
[JsonSerializable(typeof(AlertReceipt))]
[JsonSerializable(typeof(LocalView))]
[JsonSerializable(typeof(ImageRequest))]
[JsonSerializable(typeof(ImageAnswer))]
public sealed partial class OperationsApiJson : JsonSerializerContext;
