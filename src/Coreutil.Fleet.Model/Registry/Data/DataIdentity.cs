using Coreutil.Fleet.Jobs.Backups;

namespace Coreutil.Fleet.Registry.Data;

/// <summary>What stays the same for a unit's data when the unit gets another name.</summary>
/// <param name="Id"><inheritdoc cref="DataSnapshot.DataId"/></param>
/// <param name="Data">The keys of its places. By these and by <paramref name="Home"/> the next name finds it.</param>
/// <param name="FormerUnits">The earlier names with backups, the latest first.</param>
/// <param name="Home">The machine with the current copy.</param>
public sealed record DataIdentity(string Id, string[] Data, string[] FormerUnits, string? Home = null)
{
    public bool Equals(DataIdentity? other) => other is not null && (Id, Home) == (other.Id, other.Home)
        && Data.SequenceEqual(other.Data) && FormerUnits.SequenceEqual(other.FormerUnits);

    public override int GetHashCode() => Id.GetHashCode(StringComparison.Ordinal);
}
