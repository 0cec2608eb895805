using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Registry.Records;

public enum WithdrawalReason
{
    /// <summary>Its check has passed, and has only timed out since. It gets clients while its service has no healthy instance.</summary>
    Busy,

    /// <summary>It has read no request for a long time, so the waiting ones get the status 504.</summary>
    Frozen,

    /// <summary>It is about to stop, or is stopping.</summary>
    Stopping,

    /// <summary>It has <c>CheckPrimary=</c>, and is not the primary. It may be healthy.</summary>
    Standby,
}

/// <summary>What proxies must know about an instance with <c>Port=</c> that gets no new clients, but may still have some.</summary>
/// <param name="Delay">The <c>AnnounceDelaySec=</c> of the running file, which the registry may no longer have.</param>
public sealed record Withdrawal(string Endpoint, WithdrawalReason Reason, TimeSpan Delay)
{
    public const int LongestDelaySeconds = 30;

    /// <summary>The time after which an ingress ends the streams. An idle program has had a second to end them itself by then.</summary>
    [JsonIgnore]
    public TimeSpan StreamTimeout => TimeSpan.FromSeconds(Math.Clamp(Delay.TotalSeconds, 0, LongestDelaySeconds) + 1);

    /// <summary>The check of a busy instance has passed when it was given more time, so operations count the instance as healthy.</summary>
    public bool PassesLate { get; init; }

    /// <summary>The stopping instance is the last one, and takes new requests until its older ones have ended.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsLingering { get; init; }
}
