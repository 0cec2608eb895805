using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Moves;

/// <summary>
/// Decides how the move in the registry continues. Each stage has a time limit, so a move always ends and blocks no later operation.
/// <code>
/// proposed ──admitted──▶ leaving ──the old machine has released the units──▶ arriving ──healthy──▶ gone
///                                                                              └──a failure or the timeout──▶ the way back
/// </code>
/// The way back is a move with a <see cref="Move.Failure"/>. It leaves and arrives in the same way, and is gone however it ends.
/// </summary>
public static class MoveStages
{
    /// <summary>Returns the move that should be in the registry now. The result is the same object while nothing changes.</summary>
    public static Move? Next(Move move, ClusterState state, StageTimes times)
    {
        if (move.IsProposed)
        {
            return MoveAdmission.Next(move, state, times);
        }

        return move.HasLeft ? Arrive(move, state, times) : Leave(move, state, times);
    }

    /// <summary>Returns why the units of the move may not stop now, or null.</summary>
    public static string? WhyNot(Move move, ClusterState state, StopRule rule)
    {
        var stops = MovePlanner.StopsOf(move.Units, move.From, state, rule);
        return DrainsPreview(move, state) ? null : WhyLast(move, state, rule) ?? rule.WhyNot(stops, LimitsOf(move).MaxUnavailable);
    }

    /// <summary>True if a drain moves the units of a preview. It waits neither for their downloads nor for their health.</summary>
    public static bool DrainsPreview(Move move, ClusterState state) =>
        move.IsDrain && move.Units.All(name => state.Jobs.TryGetValue(name, out var job) && state.IsOfPreview(job));

    /// <inheritdoc cref="StopRule.WhyLast"/>
    public static string? WhyLast(Move move, ClusterState state, StopRule rule) =>
        LimitsOf(move).KeepsLastInstance && !DrainsPreview(move, state)
            ? rule.WhyLast(MovePlanner.StopsOf(move.Units, move.From, state, rule))
            : null;

    /// <summary>Returns why the move is not over, or null.</summary>
    public static string? WhyOpen(Move move, ClusterState state)
    {
        if (move.IsProposed)
        {
            return MoveAdmission.FindMissing(move, state)?.Reason.Text;
        }

        if (!move.HasLeft)
        {
            return $"{string.Join(", ", move.Units)} has not left its old machine yet";
        }

        return FindFirst(move, state, Readiness.FindTrouble) is var (job, trouble) ? $"{job.Name} {trouble}" : null;
    }

    /// <summary>Returns the part that the move plays for a unit, or null.</summary>
    public static string? Explain(ClusterState state, Job job) => state.Move switch
    {
        { HasLeft: true, Failure: null } move when move.Healthy.Contains(job.Name) =>
            $"it has left Machine({move.From}), and no other unit moves until it is healthy",
        { IsProposed: true } move when move.Units.Contains(job.Name) && WhyOpen(move, state) is { } reason =>
            $"its move waits because {reason}",
        { } move when move.Extra == job.Name => $"it is an extra instance, and is removed when {move.Units[0]} has moved",
        _ => null,
    };

    public static OperationReason Returned(Move move) =>
        new(ReasonCode.NoMachine, $"{move.Units[0]} has returned to Machine({move.From}): see 'fleetctl status'");

    internal static string Describe(Move move, string? waiting) => waiting ?? $"{move.Units[0]} has not stayed healthy yet";

    private static StopLimits LimitsOf(Move move) => move.Limits ?? StopLimits.Default;

    private static Move? Leave(Move move, ClusterState state, StageTimes times)
    {
        if (!move.Units.Any(name => IsOn(name, move.From, state)))
        {
            return move with { HasLeft = true };
        }

        var limit = LimitsOf(move).TimeToStop(state.HasAgent(move.From));
        if (times.InStage < limit)
        {
            return move;
        }

        var late = new OperationReason(ReasonCode.NotStopped, $"{WhyOpen(move, state)}").After(limit);
        return move.Failure is null ? StayOn(move, move.From, late) : null;
    }

    private static Move? Arrive(Move move, ClusterState state, StageTimes times)
    {
        if (times.Healthy >= Readiness.Settling)
        {
            return null;
        }

        var timeout = LimitsOf(move).Timeout;
        var failed = FindFirst(move, state, Readiness.FindFailure);
        var late = times.InStage >= timeout ? FindFirst(move, state, Readiness.FindTrouble) : null;
        if ((failed ?? late) is not var (job, trouble))
        {
            return move;
        }

        if (move.Failure is not null)
        {
            // The move stays for a moment, so that a client can read its failure.
            return times.InStage >= Readiness.Settling ? null : move;
        }

        string where = job.TargetMachine is null ? "" : $" on Machine({job.TargetMachine})";
        string text = $"{job.Name} {trouble}{where}";
        var reason = failed is null ? new OperationReason(ReasonCode.NotHealthy, text).After(timeout) : new(ReasonCode.UnitFailed, text);
        return GoBack(move, job.TargetMachine ?? move.To, reason, state);
    }

    /// <summary>The way back stops the healthy units of the group, so it needs the rule's consent like any other move.</summary>
    private static Move GoBack(Move move, string present, OperationReason failure, ClusterState state)
    {
        var back = move with { From = present, To = move.From, HasLeft = false, Failure = failure.Text, Code = failure.Code };
        bool canGoBack = present != move.From && state.HasAgent(move.From) && WhyNot(back, state, new(state)) is null;
        return canGoBack ? back : StayOn(move, present, failure);
    }

    internal static Move StayOn(Move move, string machineId, OperationReason failure) =>
        move with { From = machineId, To = machineId, HasLeft = true, IsProposed = false, Failure = failure.Text, Code = failure.Code };

    /// <summary>Returns the first finding among the units that were healthy before the move.</summary>
    private static (Job Job, string Finding)? FindFirst(Move move, ClusterState state, Func<ClusterState, Job, string?, string?> find)
    {
        foreach (string name in move.Healthy)
        {
            bool isWanted = state.Jobs.TryGetValue(name, out var job) && !job.IsGlobal && !Readiness.IsLeftBehind(state, new(name));
            if (isWanted && find(state, job!, job!.TargetMachine) is { } finding)
            {
                return (job, finding);
            }
        }

        return null;
    }

    private static bool IsOn(string unit, string machineId, ClusterState state) =>
        state.Jobs.GetValueOrDefault(unit) is { IsGlobal: false } job
        && (job.TargetMachine == machineId || state.HoldersOf(unit).Contains(machineId));
}
