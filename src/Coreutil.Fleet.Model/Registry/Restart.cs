using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

/// <summary>The restart of one instance. The engine carries it out, so the unit starts again even if fleetctl has ended.</summary>
/// <param name="Id">Chosen by the client, so that a repeated request does not cause a second restart.</param>
/// <param name="Units">The unit, and the launched units that stop with it. Empty until the engine has admitted the restart.</param>
/// <param name="Healthy">Those of the units that were healthy at the admission.</param>
/// <param name="Stopped">The unit's state after its stop. It tells a client which state does not belong to the next run.</param>
/// <param name="Reason">Why the restart is refused or halted.</param>
public sealed record Restart(
    string Id, string Unit, string Machine, StopLimits Limits, RestartStage Stage, ImmutableArray<string> Units,
    ImmutableArray<string> Healthy, StoppedState? Stopped = null, string? Reason = null)
{
    /// <inheritdoc cref="OperationRequest.Wait"/>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public TimeSpan Wait { get; init; }

    /// <summary>The reason of a halt with its code.</summary>
    public OperationReason? Error { get; init; }

    /// <summary>True from the engine's admission to the end.</summary>
    [JsonIgnore]
    public bool IsUnderWay => Stage is RestartStage.Stopping or RestartStage.Starting;

    /// <summary>The last part of the restart's key.</summary>
    [JsonIgnore]
    public string Name => NameOf(Unit, Machine);

    public static string NameOf(string unit, string machineId) => $"{machineId}-{unit}";
}

public sealed record StoppedState(string ActiveState, string SubState, int Restarts);

public enum RestartStage
{
    Proposed,

    /// <summary>The instance may not stop at present. The client may ask again.</summary>
    Refused,
    Stopping,
    Starting,
    Done,
    Halted,
}
