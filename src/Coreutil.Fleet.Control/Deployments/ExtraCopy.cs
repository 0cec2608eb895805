using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments;

/// <summary>The extra instance of a restart or a move. Unlike that of a deployment, it has the file that its unit runs already.</summary>
internal static class ExtraCopy
{
    /// <summary>These two stand for the deployment in the <see cref="SurgeMark"/>. No deployment has such a number.</summary>
    public const int OfMove = 0;

    /// <inheritdoc cref="OfMove"/>
    public const int OfRestart = -1;

    public static string ChooseName(Job job, ClusterState state) =>
        StandIn.IsWanted(job) ? StandIn.NameOf(job.Name) : ChooseNumber(job, state);

    /// <summary>It passes over the number of an earlier extra instance, which may still be stopping.</summary>
    public static string ChooseNumber(Job job, ClusterState state) =>
        SurgePlan.ChooseName(job.Service, [.. state.Jobs.Keys.Union(state.States.Keys)]);

    public static Job Of(Job job, string name, int owner) => name == StandIn.NameOf(job.Name)
        ? StandIn.Of(job, owner)
        : Job.Planned(name, SurgeMark.Add(job.Unit, name, owner), TargetState.Launched);

    /// <summary>Returns why the extra instance cannot serve in the place of the unit, or null.</summary>
    public static string? FindObstacle(Job job, Job extra, ClusterState state)
    {
        if (state.Jobs.TryGetValue(extra.Name, out var present))
        {
            return present.Unit.Hash == extra.Unit.Hash ? null : $"another unit has the name {extra.Name}";
        }

        if (extra.Requirements.StandsFor is null && SurgePlan.WhyPointless(job, extra.Name, state, follower: null) is { } pointless)
        {
            return pointless;
        }

        if (!extra.Application.Routes.SequenceEqual(job.Application.Routes))
        {
            return $"{extra.Name} would have another route";
        }

        return Schedule.HasNoPlace(extra, state, new(state)) ? $"no machine fits {extra.Name}" : UnitName.Refusal(extra.Name);
    }

    /// <summary>The state of an earlier unit with this name would pass for the health of the new one.</summary>
    public static bool CanCreate(string name, ClusterState state) => !state.Jobs.ContainsKey(name) && !state.HoldersOf(name).Any();

    public static WaitReason? FindMissing(string name, ClusterState state)
    {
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

    /// <summary>Half of the time is left for the operation to go on without it, before a client gives up.</summary>
    public static TimeSpan TimeoutOf(WaitReason missing, StopLimits limits) => missing.IsFinal ? TimeSpan.Zero : limits.Timeout / 2;

    public static string DescribeLack(string unit, string reason) => $"{unit} has Surge=true, but stops first, because {reason}";
}
