using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Registry.Records;

/// <summary>What every client sees of a deployment, a restart, a scale, a rebalance, a drain or a reboot.</summary>
/// <param name="Steps">The finished steps. A dry run has the planned ones.</param>
/// <param name="Reason">Why the operation has failed. It is set in every phase but Running and Done.</param>
public sealed record OperationStatus(
    string Id, OperationKind Kind, OperationPhase Phase, ImmutableArray<OperationStep> Steps, OperationReason? Reason = null)
{
    /// <summary>The step that is under way, or at which the operation has halted.</summary>
    public OperationStep? Current { get; init; }

    /// <summary>Why the operation does not continue at present.</summary>
    public string? Waiting { get; init; }

    /// <summary>The unit that a deployment waits for, once its machine has loaded the wanted file.</summary>
    public OperationReason? Unhealthy { get; init; }

    /// <summary>The routes of a deployment's present units that have no instance for their requests, or null.</summary>
    public string[]? DownRoutes { get; init; }

    /// <summary>The routes that a failed deployment has left without the password of its files, or null.</summary>
    public string[]? OpenRoutes { get; init; }

    /// <summary>The outages of a drain or a reboot. A fleetd of the previous release also has warnings of admission here.</summary>
    public string[]? Warnings { get; init; }

    /// <summary>In the answer to a request: what the user may ignore without harm.</summary>
    public string[]? Notes { get; init; }

    /// <summary>A stop in the cluster waits for requests. That wait has its own limit, so a client's timeout should not count it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsDraining { get; init; }

    [JsonIgnore]
    public bool IsOver => Phase is not (OperationPhase.Running or OperationPhase.Restoring);

    public OperationStatus Halt(OperationReason reason) => this with { Phase = OperationPhase.Halted, Reason = reason, Waiting = null };
}

public enum OperationKind
{
    Deploy,
    Restart,
    Scale,
    Rebalance,
    Drain,
    Reboot,
}

public enum OperationPhase
{
    Running,
    Done,
    Restoring,
    Restored,

    /// <summary>
    /// The operation has ended short of its goal. For a deployment the restore has failed, and the other instances keep the new version,
    /// because they may be the last ones that work.
    /// </summary>
    Halted,
}
