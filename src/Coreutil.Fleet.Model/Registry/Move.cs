using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

/// <summary>The one move of a drain, a rebalance or a repair that is under way in the cluster.</summary>
/// <param name="Units">A unit, and the units that <c>MachineOf=</c> ties to it.</param>
/// <param name="Healthy">The units that were healthy before. The move ends when they are healthy again.</param>
/// <param name="HasLeft">The old machine has released all units. They may return to it if no other machine fits any more.</param>
/// <param name="Failure">Why the move has failed. It is then the way back of the units, or To equals From if they stay.</param>
/// <param name="IsProposed">Nothing stops until the new machine is ready and the engine has admitted the move.</param>
/// <param name="IsRepair">A unit has reached its <c>MoveAfterRestarts=</c>, or cannot get its downloads.</param>
public sealed record Move(
    ImmutableArray<string> Units, ImmutableArray<string> Healthy, string From, string To, bool IsDrain, bool HasLeft = false,
    string? Failure = null, StopLimits? Limits = null, bool IsProposed = false,
    [property: JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)] bool IsRepair = false)
{
    /// <inheritdoc cref="Preparation.Attempt"/>
    public string? Attempt { get; init; }

    /// <summary>The extra instance that serves during the move.</summary>
    public string? Extra { get; init; }

    /// <inheritdoc cref="OperationStep.Warning"/>
    public string? Warning { get; init; }

    /// <summary>The ID of the rebalance that has begun the move.</summary>
    public string? Operation { get; init; }

    /// <summary>The <see cref="ReasonCode"/> of the failure.</summary>
    public string? Code { get; init; }

    [JsonIgnore]
    public OperationReason? Reason => Failure is null ? null : OperationReason.Of(Code, Failure);

    /// <summary>Why a unit of the move leaves its machine.</summary>
    [JsonIgnore]
    public string Purpose => this switch
    {
        { IsRepair: true } => "a unit keeps failing there, and has MoveAfterRestarts= or lacks its downloads",
        { IsDrain: true } => "its machine is drained",
        _ => "a rebalance moves it",
    };

    public OperationStep AsStep() =>
        new(Failure is null ? StepAction.Move : StepAction.Return, Units, To) { From = From, Extra = Extra, Warning = Warning };

    public bool Takes(string unit, string machineId) => !IsProposed && !HasLeft && machineId == From && Units.Contains(unit);

    /// <summary>True for the same move at any stage.</summary>
    public bool IsSame(Move? other) => other is not null && (From, To) == (other.From, other.To) && Units.SequenceEqual(other.Units);
}
