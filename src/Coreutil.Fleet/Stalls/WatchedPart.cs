using System.Diagnostics.CodeAnalysis;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Stalls;

/// <summary>A loop of fleetd, or something that fleetd depends on.</summary>
/// <param name="Limit">For this long its work may make no progress.</param>
/// <param name="Describe">Returns the sentence for a stall, such as "its unit manager does not answer".</param>
internal sealed record WatchedPart(LoopProgress Progress, TimeSpan Limit, Func<string> Describe)
{
    /// <summary>It is longer than any single request to etcd or to the unit manager.</summary>
    private static readonly TimeSpan _loopLimit = TimeSpan.FromMinutes(1);

    /// <summary>The deletion of a large volume or the copy of a large image may take an hour.</summary>
    private static readonly TimeSpan _choreLimit = TimeSpan.FromHours(3);

    /// <summary>It is no part of fleetd, and its stall may be the cause of those of the loops.</summary>
    public bool IsDependency { get; init; }

    /// <summary>While it stalls, the published states of the units do not follow the real ones.</summary>
    public bool HidesStates { get; init; }

    /// <summary>It also makes progress while etcd is away, if only by failing.</summary>
    public bool WorksWithoutStore { get; init; }

    /// <summary>True if a new fleetd is better than one in which this part hangs.</summary>
    public Func<bool> IsWorthRestart { get; init; } = () => false;

    /// <param name="progress">Null if the machine lacks the loop.</param>
    /// <param name="work">Continues "the loop that".</param>
    [return: NotNullIfNotNull(nameof(progress))]
    public static WatchedPart? Loop(LoopProgress? progress, string work) => Create(progress, _loopLimit, work);

    /// <summary>A loop without which the machine is of no use.</summary>
    public static WatchedPart VitalLoop(LoopProgress progress, string work) => Loop(progress, work) with { IsWorthRestart = () => true };

    /// <summary>A loop for slow work in the background.</summary>
    [return: NotNullIfNotNull(nameof(progress))]
    public static WatchedPart? Chore(LoopProgress? progress, string work) => Create(progress, _choreLimit, work);

    [return: NotNullIfNotNull(nameof(progress))]
    private static WatchedPart? Create(LoopProgress? progress, TimeSpan limit, string work) =>
        progress is null ? null : new(progress, limit, () => $"the loop of its fleetd that {work} makes no progress");
}
