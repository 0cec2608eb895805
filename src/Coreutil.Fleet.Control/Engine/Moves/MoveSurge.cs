using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Moves;

/// <summary>
/// Decides about the extra instance of a move. <c>drain --surge</c> insists on it, while a unit with <c>Surge=true</c> moves without one
/// that cannot run. It lives as long as the record of its move, so it also serves during the way back.
/// </summary>
internal static class MoveSurge
{
    /// <summary>Returns the move with its extra instance, or with the reason why it lacks the one that its file asks for.</summary>
    public static Move AddTo(Move move, ClusterState state)
    {
        if (FindInstance(move, state) is not { } job)
        {
            return move;
        }

        string? reason = FindObstacle(job, move, state);
        return reason is null ? move with { Extra = NameFor(job, move, state) } : Without(move, reason, state);
    }

    public static Move Without(Move move, string reason, ClusterState state) => move with
    {
        Extra = null,
        Warning = IsDemanded(move, state) ? null : ExtraCopy.DescribeLack(FindInstance(move, state)?.Name ?? move.Units[0], reason),
    };

    public static bool IsDemanded(Move move, ClusterState state) => FindInstance(move, state) is { } job && IsDemanded(job, move);

    /// <summary>Returns why the move cannot have the extra instance that <c>--surge</c> demands, or null.</summary>
    public static string? WhyImpossible(Move move, ClusterState state) =>
        FindInstance(move, state) is { } job && IsDemanded(job, move) && FindObstacle(job, move, state) is { } reason
            ? $"{job.Name} cannot have an extra instance, because {reason}: drain without --surge"
            : null;

    /// <summary>Returns the file of the extra instance if that must be created now.</summary>
    public static StoredUnit? FindUncreated(Move move, ClusterState state) =>
        move is { IsProposed: true, Extra: { } name } && ExtraCopy.CanCreate(name, state) && FindInstance(move, state) is { } job
            ? ExtraCopy.Of(job, name, ExtraCopy.OfMove).Unit
            : null;

    public static string? FindLeftover(ClusterState state) =>
        state.Jobs.Values.FirstOrDefault(job => job.Requirements.ExtraOf == ExtraCopy.OfMove && job.Name != state.Move?.Extra)?.Name;

    public static WaitReason? FindMissing(Move move, ClusterState state) =>
        move.Extra is { } name && FindInstance(move, state) is not null ? ExtraCopy.FindMissing(name, state) : null;

    private static bool IsDemanded(Job job, Move move) => move.Limits is { IsSurge: true } && SurgePlan.CanSurge(job);

    private static Job? FindInstance(Move move, ClusterState state) => move.Healthy.Select(state.Jobs.GetValueOrDefault).OfType<Job>()
        .Where(job => job is { IsExtra: false, TargetState: TargetState.Launched } && !move.IsRepair)
        .FirstOrDefault(job => job.Requirements.AllowsSurge || IsDemanded(job, move));

    private static string? FindObstacle(Job job, Move move, ClusterState state)
    {
        if (move.Units.FirstOrDefault(name => name != job.Name) is { } tied)
        {
            return $"{tied} moves with it";
        }

        var extra = ExtraCopy.Of(job, NameFor(job, move, state), ExtraCopy.OfMove);
        if (IsDemanded(job, move))
        {
            return SurgePlan.WhyPointless(job, extra.Name, state, follower: null);
        }

        bool sharesData = extra.Requirements.Peers.Contains(job.Name);
        return sharesData ? "a second copy needs the data on its machine" : ExtraCopy.FindObstacle(job, extra, state);
    }

    private static string NameFor(Job job, Move move, ClusterState state) =>
        IsDemanded(job, move) ? ExtraCopy.ChooseNumber(job, state) : ExtraCopy.ChooseName(job, state);
}
