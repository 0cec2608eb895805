using System.Collections.Immutable;

namespace Coreutil.Supervisor.Machine;

/// <summary>The dependencies of one unit as its file, its drop-ins and the links to it state them.</summary>
public sealed record UnitDependencies
{
    public ImmutableArray<string> Requires { get; init; } = [];

    public ImmutableArray<string> Requisite { get; init; } = [];

    public ImmutableArray<string> Wants { get; init; } = [];

    public ImmutableArray<string> BindsTo { get; init; } = [];

    public ImmutableArray<string> PartOf { get; init; } = [];

    public ImmutableArray<string> Conflicts { get; init; } = [];

    public ImmutableArray<string> After { get; init; } = [];

    public ImmutableArray<string> Before { get; init; } = [];

    public ImmutableArray<string> OnFailure { get; init; } = [];

    public ImmutableArray<string> OnSuccess { get; init; } = [];

    public ImmutableArray<string> PropagatesReloadTo { get; init; } = [];

    public ImmutableArray<string> ReloadPropagatedFrom { get; init; } = [];

    public ImmutableArray<string> PropagatesStopTo { get; init; } = [];

    public ImmutableArray<string> StopPropagatedFrom { get; init; } = [];

    /// <summary>The units that a timer, path or socket starts. The reference only keeps them in memory.</summary>
    public ImmutableArray<string> Triggers { get; init; } = [];

    /// <summary>The mount units on the way to the paths of RequiresMountsFor=. unitd does not mount the ones that have no file.</summary>
    public ImmutableArray<string> MountsFor { get; init; } = [];

    /// <summary>The units that a start of this unit starts too. It cannot run without them.</summary>
    public IEnumerable<string> Needed => Requires.Concat(BindsTo);

    /// <summary>Returns true if this unit stops when <paramref name="other"/> is stopped.</summary>
    public bool FollowsStopOf(string other) => FollowsRestartOf(other) || StopPropagatedFrom.Contains(other);

    /// <summary>Returns true if this unit restarts when <paramref name="other"/> is restarted.</summary>
    public bool FollowsRestartOf(string other) => Requires.Contains(other) || BindsTo.Contains(other) || PartOf.Contains(other) || Requisite.Contains(other);

    /// <summary>Returns true if this unit is stopped when <paramref name="other"/> leaves its active state without a stop job.</summary>
    public bool FollowsEndOf(string other) => BindsTo.Contains(other) || StopPropagatedFrom.Contains(other);

    /// <summary>The units that this one names, except for conflicts and order.</summary>
    public IEnumerable<string> Referred => Needed.Concat(Requisite).Concat(Wants).Concat(PartOf).Concat(OnFailure).Concat(OnSuccess).Concat(Triggers)
        .Concat(PropagatesReloadTo).Concat(ReloadPropagatedFrom).Concat(PropagatesStopTo).Concat(StopPropagatedFrom);
}
