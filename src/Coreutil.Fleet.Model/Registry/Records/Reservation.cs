using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Registry.Records;

/// <summary>What an operation needs for its plan and for its way back. Operations run together unless their claims conflict.</summary>
/// <param name="Claims">The use of each resource. Two operations can have one resource for the same use, unless that is exclusive.</param>
public sealed record Reservation(Dictionary<string, string> Claims)
{
    public const string Exclusive = "exclusive";
    public const string Shared = "shared";

    /// <summary>Each other reservation shares this resource, so an exclusive claim on it runs alone.</summary>
    public const string Cluster = "cluster";

    public static Reservation None { get; } = Of([]);

    public static Reservation Everything { get; } = Of([new(Cluster)]);

    [JsonIgnore]
    public bool IsEmpty => Claims.Count == 0;

    /// <summary>Two different uses of one resource make an exclusive claim.</summary>
    public static Reservation Of(IEnumerable<Claim> claims)
    {
        var uses = new Dictionary<string, string>(StringComparer.Ordinal);
        foreach (var (resource, use) in claims)
        {
            uses[resource] = uses.GetValueOrDefault(resource, use) == use ? use : Exclusive;
        }

        return new(uses);
    }

    /// <summary>Returns the first resource that the two cannot have together, or null.</summary>
    public string? FindConflict(Reservation other) =>
        Claims.FirstOrDefault(own => other.Claims.TryGetValue(own.Key, out string? use) && (use != own.Value || use == Exclusive)).Key;

    public bool Covers(Reservation other) => !other.Claims.Except(Claims).Any();
}

/// <param name="Resource">Follows "the" in a message, as <c>unit shop-db</c> does.</param>
public readonly record struct Claim(string Resource, string Use = Reservation.Exclusive);

/// <summary>The record of a command that waits for its turn, or that is between its check and its write.</summary>
/// <param name="Title">Names the command in a sentence.</param>
/// <param name="Attempt">Set while the command checks and writes, with a new value each time. Null while it waits.</param>
/// <param name="Place">The order of the queue: the store's index of the first write. That write itself has 0.</param>
public sealed record Ticket(string Title, Reservation Reservation, string? By = null, string? Attempt = null, ulong Place = 0);

/// <summary>What a command has to wait for.</summary>
/// <param name="Title">Names the other operation or command in a sentence.</param>
/// <param name="Resource">One of the things that both need.</param>
public sealed record Blocker(string Title, string Resource)
{
    /// <summary>Its number, if it is a deployment that has begun.</summary>
    public int? Deployment { get; init; }

    public string? By { get; init; }

    /// <summary>The command that aborts it, in quotes. Null if it has not begun, or is past that point.</summary>
    public string? Abort { get; init; }

    [JsonIgnore]
    public bool HasBegun => Deployment is not null || Abort is not null;

    /// <summary>For a command in the queue: the operation for which that one waits, with the way to abort it. Or null.</summary>
    public string? WaitsFor { get; init; }

    /// <summary>Its ticket, if it has not begun.</summary>
    [JsonIgnore]
    public Ticket? Ticket { get; init; }

    public override string ToString() => HasBegun
        ? $"{Title} is under way, and has reserved the {Resource}: wait for it{(Abort is null ? "" : $", or abort it with {Abort}")}"
        : $"{Title} comes first, and needs the {Resource} too: wait for it";
}
