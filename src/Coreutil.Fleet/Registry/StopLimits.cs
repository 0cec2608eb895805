namespace Coreutil.Fleet.Registry;

/// <summary>The limits of a drain, a rebalance or a restart.</summary>
/// <param name="MaxUnavailable">The number of instances of one service that may be down.</param>
/// <param name="Timeout">The time in which a unit must be allowed to stop, and in which it must be healthy again.</param>
public sealed record StopLimits(int MaxUnavailable, TimeSpan Timeout)
{
    public static StopLimits Default { get; } = new(1, TimeSpan.FromMinutes(5));

    /// <summary>Returns how long the engine waits for a stop. A machine that works ends it by the unit's own time limit.</summary>
    public TimeSpan TimeToStop(bool hasAgent) => hasAgent ? TimeSpan.FromHours(1) : Timeout;
}
