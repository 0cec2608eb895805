using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Registry.Data;

/// <summary>What the registry knows of one volume or directory. Each machine among its uses has a copy.</summary>
/// <param name="Uses">One for each unit and machine, in the order in which they last began. No decision compares their times.</param>
public sealed record DataRecord(DataKind Kind, string Name, ImmutableArray<DataUse> Uses)
{
    /// <summary>Later data of the same name has another one. Null until the engine has seen a record of 0.7.0.</summary>
    public string? Id { get; init; }

    /// <summary>The application whose data this is, also after its units are destroyed. Null for a unit without one.</summary>
    public string? Owner { get; init; }

    /// <summary>The ID of the preview that has created the data, as long as nothing else has used it.</summary>
    public string? Preview { get; init; }

    [JsonIgnore]
    public DataPlace Place => new(Kind, Name);

    /// <summary>Returns the application of the latest use with the highest role.</summary>
    public static string? FindOwner(IEnumerable<DataUse> uses) => uses.OrderBy(use => use.Role).LastOrDefault()?.App;

    /// <summary>Returns null if the machine has no copy.</summary>
    public long? StampOn(string machineId) => Uses.Where(use => use.Machine == machineId).Max(use => (long?)use.Stamp);

    public bool Equals(DataRecord? other) => other is not null
        && (Place, Id, Owner, Preview) == (other.Place, other.Id, other.Owner, other.Preview) && Uses.SequenceEqual(other.Uses);

    public override int GetHashCode() => Place.GetHashCode();
}

/// <summary>
/// A unit has had the copy on a machine. The standing belongs to the use, because the instances of a replicated service each have a
/// current copy under the same name.
/// </summary>
/// <param name="Unit">The unit may be gone. It is empty if an earlier release has not kept its name.</param>
/// <param name="Time">When the use began or, once it is over, ended.</param>
/// <param name="IsPlaced">The unit is still on the machine.</param>
/// <param name="Peers">The units that it follows by <c>MachineOf=</c>, directly or not, with spaces between them.</param>
/// <param name="HasReturned">The unit has come back to a copy that awaits a choice, so this start was no empty one.</param>
/// <param name="Disk">The machine's disk at that time, if it has published one. See <see cref="FormerDisk"/>.</param>
public sealed record DataUse(
    string Machine, string Unit, DataStanding Standing, DataRole Role, DateTimeOffset Time,
    bool IsPlaced = false, bool IsStrict = false, string? App = null, string? Peers = null, bool HasReturned = false, string? Disk = null)
{
    /// <summary>A move or restore has left this copy behind, so its machine starts no unit with <c>Backup=</c> on it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsSuperseded { get; init; }

    /// <summary>Changes when the copy is recorded anew or chosen by a user, so that its machine no longer misses earlier files.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public long Stamp { get; init; }

    /// <summary>The unit's directory only lies above or below a sticky one's, and the unit does not follow that data.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsSpread { get; init; }

    /// <summary>No unit has had this copy before, so its machine looks for files before it loads this one.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsFirst { get; init; }

    /// <summary>The machine has found files then, so somebody has put them there.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool HadFiles { get; init; }

    /// <summary>The application has this volume without its prefix, as after an adoption.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool KeepsName { get; init; }

    /// <summary>A user has stopped the service, so another one may become the writer.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool IsStopped { get; init; }

    /// <summary>The services that were found writing beside this one without a tie, with spaces between them. They may go on.</summary>
    public string? SharesWith { get; init; }

    /// <summary>The unit started here although its data was elsewhere, and no user has chosen between the copies since.</summary>
    [JsonIgnore]
    public bool IsUnchosen => Standing is DataStanding.BegunEmpty or DataStanding.BegunOlder;

    [JsonIgnore]
    public IEnumerable<string> UnitAndPeers => [Unit, .. Peers?.Split(' ') ?? []];
}

/// <summary>A copy with several uses is shown with the first of their standings in this order.</summary>
public enum DataStanding
{
    Current,
    BegunEmpty,
    BegunOlder,

    /// <summary>Another copy has taken its place, or a user has asked for an empty start.</summary>
    Older,
}

/// <summary>The users with the highest role decide where the data is.</summary>
public enum DataRole
{
    /// <summary>A unit that is not sticky.</summary>
    [JsonStringEnumMemberName("Guest")]
    NonOwner,

    /// <summary>A sticky unit that ends, such as a migration in a container.</summary>
    Command,

    /// <summary>A sticky service.</summary>
    Owner,
}

/// <summary>A write with compare-and-swap. Null stands for no record.</summary>
public sealed record DataChange(DataPlace Place, DataRecord? Present, DataRecord? Wanted);
