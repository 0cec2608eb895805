using System.Collections.Immutable;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Engine.Moves;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Requests;

/// <summary>Gives drains and moves their part of an <see cref="OperationStatus"/>. It needs only what every release reports.</summary>
public static class MoveStatus
{
    public const string DrainPrefix = "drain-";

    /// <summary>Continues a sentence that begins with a machine.</summary>
    public const string LostText = "has stopped answering, so its units may still run there";

    public static string IdOfDrain(IEnumerable<string> machineIds) => DrainPrefix + string.Join(',', machineIds);

    /// <param name="report">The plan that would empty the machines.</param>
    /// <param name="lost">One of the machines that has vanished during the drain, or null.</param>
    public static OperationStatus OfDrain(string[] machineIds, MoveReport report, ImmutableArray<OperationStep> moved, string? lost)
    {
        var status = new OperationStatus(IdOfDrain(machineIds), OperationKind.Drain, OperationPhase.Running, moved);
        if (!machineIds.All(report.Drained.Contains))
        {
            return status.Halt(new(ReasonCode.Aborted, "somebody has ended the drain with 'fleetctl undrain'"));
        }

        bool isMoving = machineIds.Contains(report.Current?.From) || machineIds.Contains(report.Current?.To);
        if (report.Halted?.FirstOrDefault(drain => machineIds.Contains(drain.Machine)) is { } halt)
        {
            return With(status.Halt(OperationReason.Of(halt.Code, halt.Reason)), isMoving ? report.Current : null, report.Waiting);
        }

        string? busy = report.Stays.FirstOrDefault(stay => stay.IsBusy)?.Reason;
        string? awaited = report.Stopping is { } unit ? $"{unit} is still stopping" : busy;
        if (isMoving || awaited is not null || !report.Planned.IsEmpty)
        {
            string waiting = report.Waiting ?? awaited ?? "no engine has begun the next move";
            return With(status with { Waiting = waiting }, report.Current, report.Waiting);
        }

        status = status with { Steps = [.. moved, .. report.Stays.Select(stay => OperationStep.Skip(stay.Unit, stay.Reason))] };
        if (WhyNotEmpty(report) is { } left)
        {
            return status.Halt(left);
        }

        // The units of a lost machine move without a stop, so an empty schedule does not show that they have ended.
        return lost is null
            ? status with { Phase = OperationPhase.Done }
            : status.Halt(new(ReasonCode.MachineLost, $"Machine({lost}) {LostText}", Machine: lost));
    }

    /// <summary>Returns a reason if a unit stays although its settings let it move.</summary>
    public static OperationReason? WhyNotEmpty(MoveReport report) => report.Stays.FirstOrDefault(stay => !stay.IsMeant) is { } left
        ? new(ReasonCode.UnitsStay, $"not all units can move: see {Hint.Of("why", left.Unit)}", left.Unit)
        : null;

    /// <summary>Adds the move that is under way. An operation that has failed is not over until its units are back.</summary>
    /// <param name="waiting">Why the move is not over, or null if its units are healthy.</param>
    public static OperationStatus With(OperationStatus status, Move? move, string? waiting)
    {
        if (move is null || move.From == move.To || (move.IsProposed && status.Reason is not null))
        {
            return status;
        }

        var current = move.IsProposed ? null : move.AsStep() with { Note = move.HasLeft ? "arriving" : "leaving" };
        if (status.Reason is null)
        {
            return status with { Current = current, Waiting = MoveStages.Describe(move, waiting) };
        }

        bool isBack = move.Failure is not null && waiting is null;
        return isBack
            ? status with { Current = current }
            : status with { Current = current, Phase = OperationPhase.Restoring, Waiting = MoveStages.Describe(move, waiting) };
    }
}
