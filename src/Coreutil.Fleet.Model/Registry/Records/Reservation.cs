using System.Text.Json.Serialization;
using Coreutil.Fleet.Jobs;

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
/// <param name="Sequence">Orders the commands: the store's index of the first write. That write itself has 0.</param>
public sealed record Ticket(
    string Title, Reservation Reservation, string? By = null, string? Attempt = null,
    [property: JsonPropertyName("place")] ulong Sequence = 0)
{
    /// <summary>What a later command compares with its own target. Null if none cancels this command, and before 0.7.0.</summary>
    public CommandTarget? Target { get; init; }

    /// <summary>The command is for a preview, so it queues behind those of permanent applications.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsOfPreview { get; init; }

    /// <summary>The command waits for its turn. A ticket without claims is an announcement or a cancellation.</summary>
    [JsonIgnore]
    public bool IsWaiting => Attempt is null && !Reservation.IsEmpty;

    /// <summary>Names the ticket that has the sequence number. It claims nothing, so it can outlast a build or a laptop's sleep.</summary>
    public static string AnnouncementOf(string command) => $"{command}.begun";

    /// <summary>Names the ticket whose title says why the command must not go on. No ID of a client has a dot.</summary>
    public static string CancellationOf(string command) => $"{command}.cancelled";

    public static string CommandOf(string name) => name.Split('.')[0];

    /// <summary>Returns the <see cref="Sequence"/> of a command, or null if it has no ticket yet.</summary>
    public static ulong? FindSequence(IReadOnlyDictionary<string, Ticket> tickets, string command) =>
        (tickets.GetValueOrDefault(AnnouncementOf(command)) ?? tickets.GetValueOrDefault(command))?.Sequence;
}

/// <summary>What a command changes.</summary>
/// <param name="App">Empty for deployments without an application, which count as one. Null for other commands without one.</param>
public sealed record CommandTarget(string? App = null)
{
    /// <summary>A template stands for its instances.</summary>
    public string[] Units { get => field ?? []; init; }

    /// <summary>The deployment also removes the other units of its application.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsPruning { get; init; }

    /// <summary>Only an announcement has another kind than the first.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public CommandKind Kind { get; init; }

    public bool SharesUnit(CommandTarget other) => Units.Select(Instance.ServiceOf).Intersect(other.Units.Select(Instance.ServiceOf)).Any();

    /// <summary>True if this command could undo a later deployment. That of a secret names no units.</summary>
    public bool CouldUndo(CommandTarget later)
    {
        bool isWhole = (Kind == CommandKind.Destroy || IsPruning || later.IsPruning) && later.Units is not [];
        return SharesUnit(later) || (App == later.App && (Kind == CommandKind.Rollback || isWhole));
    }
}

public enum CommandKind
{
    Deployment,

    /// <summary>It names no units, because it has yet to choose its deployment.</summary>
    Rollback,

    /// <summary>It removes a whole application.</summary>
    Destroy,
    Scale,
}

/// <summary>A command that has not begun.</summary>
/// <param name="Title">Names it in a sentence.</param>
public sealed record QueuedCommand(string Title, string? App = null, string? By = null)
{
    public static QueuedCommand Of(Ticket ticket) => new(ticket.Title, ticket.Target?.App is [_, ..] app ? app : null, ticket.By);

    public override string ToString() => By is null ? Title : $"{Title} from {By}";
}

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

    /// <summary>A sentence that says why the command waits, if <see cref="Resource"/> does not.</summary>
    public string? Reason { get; init; }

    /// <summary>Its ticket, if it has not begun.</summary>
    [JsonIgnore]
    public Ticket? Ticket { get; init; }

    public override string ToString()
    {
        if (Reason is not null)
        {
            return $"{Title} comes first: wait for it. {Reason}";
        }

        string abort = Abort is null ? "" : $", or abort it with {Abort}";
        return HasBegun
            ? $"{Title} is under way, and has reserved the {Resource}: wait for it{abort}"
            : $"{Title} comes first, and needs the {Resource} too: wait for it";
    }
}
