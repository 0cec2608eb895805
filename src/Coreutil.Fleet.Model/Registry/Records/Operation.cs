using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Registry.Records;

/// <summary>
/// The record of an operation that the engine carries out from a list of steps. Deployments and drains have records of their own.
/// </summary>
/// <param name="Revision">Counts the writes. It is 0 until an engine has planned the steps.</param>
public sealed record Operation(
    string Id, OperationRequest Request, OperationPhase Phase, ImmutableArray<OperationStep> Finished,
    ImmutableArray<OperationStep> Pending, DateTimeOffset Time, int Revision = 0, OperationReason? Reason = null)
{
    /// <summary>In the API, this ID stands for that of the last reboot.</summary>
    public const string LastReboot = "reboot";

    /// <summary>The ID of its command's tickets, by which the engine sees whether a later command has cancelled it. Or null.</summary>
    public string? Command { get; init; }

    [JsonIgnore]
    public bool IsOpen => Phase == OperationPhase.Running;

    [JsonIgnore]
    public bool IsPlanned => Revision > 0;

    /// <summary>Returns the operation after its first pending step.</summary>
    public Operation FinishFirst(string? machineId) =>
        this with { Finished = Finished.Add(Pending[0] with { Machine = machineId }), Pending = Pending[1..] };

    public Operation Halt(OperationReason reason) => this with { Phase = OperationPhase.Halted, Reason = reason };
}
