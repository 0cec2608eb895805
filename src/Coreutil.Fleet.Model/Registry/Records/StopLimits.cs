using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Registry.Records;

/// <summary>The limits of a drain, a rebalance or a restart.</summary>
/// <param name="MaxUnavailable">The number of instances of one service that may be down.</param>
/// <param name="Timeout">The time in which a unit must be allowed to stop, and in which it must be healthy again.</param>
public sealed record StopLimits(int MaxUnavailable, TimeSpan Timeout)
{
    public static StopLimits Default { get; } = new(1, TimeSpan.FromMinutes(5));

    /// <summary>A drain starts an extra instance before one moves.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsSurge { get; init; }

    /// <summary>A move never stops the last healthy one of several instances, whatever <see cref="MaxUnavailable"/> allows.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool KeepsLastInstance { get; init; }

    /// <summary>Returns how long the engine waits for a stop. A machine that works ends it by the unit's own time limit.</summary>
    public TimeSpan TimeToStop(bool hasAgent) => hasAgent ? TimeSpan.FromHours(1) : Timeout;
}
