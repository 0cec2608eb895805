using System.Collections.Immutable;
using Coreutil.Units;

namespace Coreutil.Supervisor.Machine;

/// <summary>A change of a unit's state.</summary>
/// <param name="Unit">Its name.</param>
/// <param name="Before">The active state before. Null if the unit has just been loaded.</param>
/// <param name="After">The active state now.</param>
/// <param name="HasEndedByItself">True if the unit was active or starting, has left that state without a stop job, and will not restart.</param>
/// <param name="WasRefused">True if the start limit has refused a start.</param>
public sealed record UnitChange(string Unit, Activity? Before, Activity After, bool HasEndedByItself = false, bool WasRefused = false);

/// <summary>Jobs that follow from a change.</summary>
/// <param name="Units">The units that get a job.</param>
/// <param name="Kind">The kind of the jobs.</param>
/// <param name="Setting">The setting that names the units: OnFailure or OnSuccess. Null for other reasons.</param>
public sealed record Reaction(ImmutableArray<string> Units, JobKind Kind, string? Setting = null);

/// <summary>Decides which jobs follow from a unit's change (systemd.unit(5)). It changes nothing itself.</summary>
/// <param name="look">Describes a loaded unit. Returns null for any other.</param>
/// <param name="index">Tells which of the units in memory name a unit.</param>
/// <param name="hasJob">Tells whether a unit has a job.</param>
public sealed class Reactions(Func<string, UnitNode?> look, DependencyIndex index, Func<string, bool> hasJob)
{
    /// <summary>Returns the reactions in order. The caller must carry out each one before it takes the next.</summary>
    public IEnumerable<Reaction> To(UnitChange change)
    {
        if (look(change.Unit) is not { } node)
        {
            yield break;
        }

        if (node.IsActive && IsUnneeded(change.Unit))
        {
            yield return new([change.Unit], JobKind.Stop);
        }

        // Bound units stop with the unit. If the unit will restart, they restart with it, as in the systemd of fleet's time. systemd 252 stops them in this
        // case too, and a sidekick would never start again.
        if (change.HasEndedByItself)
        {
            yield return new([.. Transaction.FollowingTheEndOf(change.Unit, look, index)], JobKind.Stop);
        }

        if (change.Before is null || !node.IsIdle)
        {
            yield break;
        }

        // A unit with a job may start again at once. Stop the bound units only if the unit stays down.
        if (!hasJob(change.Unit))
        {
            yield return new([.. Transaction.BoundTo(change.Unit, look, index).Where(bound => !hasJob(bound))], JobKind.Stop);
        }

        // A failed unit that may not start has not failed again. So units that name each other come to rest at their start limit.
        bool staysFailed = change is { Before: Activity.Failed, WasRefused: true };
        if (change.After == Activity.Failed && !staysFailed)
        {
            yield return new(node.Dependencies.OnFailure, JobKind.Start, "OnFailure");
        }
        else if (change.Before != Activity.Failed)
        {
            yield return new(node.Dependencies.OnSuccess, JobKind.Start, "OnSuccess");
        }

        foreach (string needed in NeedsOf(node))
        {
            if (look(needed) is { IsActive: true } && IsUnneeded(needed))
            {
                yield return new([needed], JobKind.Stop);
            }
        }
    }

    /// <summary>StopWhenUnneeded=: a unit is needed by the units that are up, starting, or have a job.</summary>
    private bool IsUnneeded(string unit) => look(unit) is { IsStoppedWhenUnneeded: true } && !hasJob(unit)
        && !index.ReferringTo(unit).Any(other => look(other) is { } node && (!node.IsIdle || hasJob(other)) && NeedsOf(node).Contains(unit));

    private static IEnumerable<string> NeedsOf(UnitNode node) => node.Dependencies.Needed.Concat(node.Dependencies.Wants).Concat(node.Dependencies.Requisite);
}
