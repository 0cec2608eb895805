using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Registry.Records;

/// <summary>One thing that is wrong.</summary>
/// <param name="Subject">The unit, route, machine or the like. Empty for the whole cluster.</param>
/// <param name="Next">The command that tells more, or that repairs it.</param>
/// <param name="Since">When a leader first saw the fault. Null for an alert that no leader can record.</param>
public sealed record Alert(string Name, string Subject, string Cause, string Next, DateTimeOffset? Since = null)
{
    [JsonIgnore]
    public (string Name, string Subject) Key => (Name, Subject);
}

/// <summary>An alert that has fired. It stays until the receiver knows of its end.</summary>
/// <param name="Told">When the receiver last accepted a message about it.</param>
public sealed record FiredAlert(Alert Alert, DateTimeOffset? Told = null, bool HasEnded = false);

/// <summary>What <c>fleetctl alerts enable</c> has stored.</summary>
/// <param name="Secret">The name of the secret with the URLs.</param>
public sealed record AlertSetting(string Secret, DateTimeOffset Time);

/// <summary>The last primary of a service with <c>CheckPrimary=</c>.</summary>
public sealed record KnownPrimary(string Unit, string Machine);

/// <summary>All that the next leader must know about alerts. Only the leader writes it.</summary>
/// <param name="Pending">The faults that have lasted for a while, but not yet for their delay.</param>
public sealed record AlertLedger(FiredAlert[] Fired, Alert[] Pending)
{
    public static AlertLedger Empty { get; } = new([], []);

    /// <summary>The receiver to which <see cref="FiredAlert.Told"/> and the errors refer.</summary>
    public AlertSetting? Setting { get; init; }

    /// <summary>When the last message was begun.</summary>
    public DateTimeOffset? Attempted { get; init; }

    /// <summary>They are stored, because the leader may die together with a primary.</summary>
    public KnownPrimary[] Primaries { get => field ?? []; init; }

    public string? DeliveryError { get; init; }

    public string? HeartbeatError { get; init; }

    [JsonIgnore]
    public IEnumerable<Alert> Firing => Fired.Where(fired => !fired.HasEnded).Select(fired => fired.Alert);
}
