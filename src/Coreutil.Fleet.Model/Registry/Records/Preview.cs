using System.Collections.Immutable;
using System.Text.Json.Serialization;

namespace Coreutil.Fleet.Registry.Records;

/// <summary>
/// An application that removes itself. A machine deletes data only while it reads a record with that data's <paramref name="Id"/> and an
/// end. So a missing record, as after <c>--expire never</c> or a restore, deletes nothing, and neither does a name that is used again.
/// </summary>
/// <param name="Lifetime">Each deployment puts the deadline this far ahead.</param>
/// <param name="Hosts">The hosts that it alone has routed, and that had no certificate before.</param>
/// <param name="EarlierData">The keys of the data that an earlier application of this name has left.</param>
/// <param name="Deadline">Null after a restore of the cluster, until a user gives a new one.</param>
public sealed record Preview(
    string Id, string App, TimeSpan Lifetime, string[] Hosts, string[] EarlierData, DateTimeOffset? Deadline = null)
{
    /// <summary>Counts the deployments after the first one, so a machine can tell an old record from a new one.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public int Renewals { get; init; }

    /// <summary>The hosts, services, secrets and directories of permanent applications that it shares on purpose.</summary>
    public string[]? Shares { get; init; }

    /// <summary>Set if it has lost its units because it was in the way, until its next deployment.</summary>
    public PreviewStop? Stop { get; init; }

    /// <summary>The keys of its data whose names permanent units have taken, with the keys under which the machines keep it.</summary>
    public Dictionary<string, string>? Aside { get; init; }

    /// <summary>When its removal has begun. Nothing takes that back.</summary>
    public DateTimeOffset? Ended { get; init; }

    /// <summary>The name is free again. The record stays for its <see cref="Holders"/>.</summary>
    public bool IsRemoved { get; init; }

    [JsonIgnore]
    public bool IsActive => Ended is null;

    /// <summary>The machines with data to delete. Each has the reason why it cannot, or an empty text.</summary>
    [JsonIgnore]
    public IReadOnlyDictionary<string, string> Holders { get => field ?? ImmutableDictionary<string, string>.Empty; init; }
}

/// <param name="Cause">Continues "because".</param>
/// <param name="Units">The units that it had.</param>
/// <param name="Data">The keys of their directories and volumes.</param>
/// <param name="For">The permanent application that waits for the stop. Null for a drain.</param>
public sealed record PreviewStop(string Cause, DateTimeOffset Time, string[] Units, string[] Data, string? For = null);
