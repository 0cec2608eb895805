namespace Coreutil.Fleet.Health;

/// <param name="Claim">Null unless the instance passes. A claim that began later has a higher number.</param>
/// <param name="IsPrimary">It has a claim, and no other instance has a later one.</param>
public sealed record ReplicaRole(long? Claim, bool IsPrimary);

/// <summary>
/// Turns the results of one <c>CheckPrimary=</c> into a role. An instance makes one claim when it begins to pass, and keeps it until it
/// says no, also through a restart of fleetd. So a former primary that has missed its demotion never overtakes its successor.
/// </summary>
internal sealed class PrimaryCandidate(CheckTarget target)
{
    private readonly Lock _lock = new();
    private CheckOutcome? _last;
    private bool _passes;

    public CheckTarget Target => target;

    public ReplicaRole? Role { get; private set; }

    /// <summary>The instance itself has said that it is not the primary. This needs no registry.</summary>
    public bool HasDeclined => !_passes && Role is { Claim: null };

    /// <summary>Returns true if the instance has changed its answer.</summary>
    public bool Add(CheckResult result)
    {
        lock (_lock)
        {
            // A demotion resets all clients, so neither a slow answer nor a single broken connection counts as one.
            bool isFirstSilence = result.Outcome == CheckOutcome.NoAnswer && _last != CheckOutcome.NoAnswer;
            _last = result.Outcome;
            if (result.Outcome == CheckOutcome.TimedOut || isFirstSilence)
            {
                return false;
            }

            // Many standbys redirect to their primary.
            bool passedBefore = _passes;
            _passes = result is { Outcome: CheckOutcome.Passed, IsRedirect: false };
            Role = _passes ? Role : new(Claim: null, IsPrimary: false);
            return _passes != passedBefore;
        }
    }

    /// <summary>Returns null before the first result.</summary>
    /// <param name="inherited">The claim that the registry has for this run of the instance.</param>
    /// <param name="rival">The latest claim of another instance, or 0.</param>
    public ReplicaRole? Judge(long? inherited, long rival, long now)
    {
        lock (_lock)
        {
            long? claim = Role is null ? inherited : Role.Claim;
            if (claim is null && _passes)
            {
                // The rival makes up for a slow clock, and the clock for a claim that the registry has dropped with its lost machine.
                claim = Math.Max(rival + 1, now);
            }

            return Role = _last is null ? null : new(claim, IsPrimary: claim >= rival);
        }
    }
}
