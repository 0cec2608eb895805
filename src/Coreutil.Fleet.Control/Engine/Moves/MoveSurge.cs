using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine.Moves;

/// <summary>
/// Decides about the extra instance of <c>drain --surge</c>. It lives as long as the record of its move, so it also serves during the way
/// back. <see cref="Surge.RemoveLeftover"/> removes it afterwards.
/// </summary>
internal static class MoveSurge
{
    /// <summary>Stands for the deployment in the <see cref="SurgeMark"/>. No deployment has this number.</summary>
    public const int Owner = 0;

    /// <summary>Returns null if the move gets no extra instance.</summary>
    public static string? ChooseName(Move move, ClusterState state) =>
        FindInstance(move, state) is { } job && WhyImpossible(move, state) is null ? NameFor(job, state) : null;

    /// <summary>Returns why no other unit can stand in for an instance of the move, or null.</summary>
    public static string? WhyImpossible(Move move, ClusterState state)
    {
        if (FindInstance(move, state) is not { } job)
        {
            return null;
        }

        string? tied = move.Units.FirstOrDefault(name => name != job.Name);
        string? reason = tied is null ? SurgePlan.WhyPointless(job, NameFor(job, state), state, follower: null) : $"{tied} moves with it";
        return reason is null ? null : $"{job.Name} cannot have an extra instance, because {reason}: drain without --surge";
    }

    /// <summary>Returns the file of the extra instance if that must be created now.</summary>
    public static StoredUnit? FindUncreated(Move move, ClusterState state) =>
        move is { IsProposed: true, Extra: { } name } && !state.Jobs.ContainsKey(name) && FindInstance(move, state) is { } job
            ? SurgeMark.Add(job.Unit, name, Owner)
            : null;

    public static string? FindLeftover(ClusterState state) =>
        state.Jobs.Values.FirstOrDefault(job => job.Requirements.ExtraOf == Owner && job.Name != state.Move?.Extra)?.Name;

    public static WaitReason? FindMissing(Move move, ClusterState state)
    {
        if (move.Extra is not { } name || FindInstance(move, state) is null)
        {
            return null;
        }

        if (state.Jobs.GetValueOrDefault(name) is not { TargetState: TargetState.Launched } extra)
        {
            return Missing(ReasonCode.NotHealthy, "is not launched", isFinal: false);
        }

        if (Readiness.FindFailure(state, extra, extra.TargetMachine) is { } failure)
        {
            return Missing(ReasonCode.UnitFailed, failure, isFinal: true);
        }

        string? trouble = Readiness.FindTrouble(state, extra, extra.TargetMachine);
        return trouble is null ? null : Missing(ReasonCode.NotHealthy, trouble, isFinal: false);

        WaitReason Missing(string code, string text, bool isFinal) => new(new(code, $"the extra instance {name} {text}"), isFinal, isFinal);
    }

    private static Job? FindInstance(Move move, ClusterState state) => move.Limits is { IsSurge: true }
        ? move.Healthy.Select(state.Jobs.GetValueOrDefault).OfType<Job>().FirstOrDefault(job => !job.IsExtra && SurgePlan.CanSurge(job))
        : null;

    /// <summary>The extra instance of the move before may still be stopping.</summary>
    private static string NameFor(Job job, ClusterState state) =>
        SurgePlan.ChooseName(job.Service, [.. state.Jobs.Keys.Union(state.States.Keys)]);
}
