using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using KeyIndex = System.Collections.Immutable.ImmutableDictionary<string, System.Collections.Immutable.ImmutableSortedSet<string>>;

namespace Coreutil.Fleet.Registry.Data;

/// <summary>All records of data. It has indexes, so that no question about one unit reads them all.</summary>
public sealed class DataCatalog
{
    private static readonly ImmutableSortedSet<string> _noKeys = ImmutableSortedSet.Create<string>(StringComparer.Ordinal);

    private readonly ImmutableSortedDictionary<string, DataRecord> _records;
    private readonly KeyIndex _byParent;
    private readonly KeyIndex _byUnit;

    private DataCatalog(ImmutableSortedDictionary<string, DataRecord> records, KeyIndex byParent, KeyIndex byUnit) =>
        (_records, _byParent, _byUnit) = (records, byParent, byUnit);

    public static DataCatalog Empty { get; } =
        new(ImmutableSortedDictionary.Create<string, DataRecord>(StringComparer.Ordinal), KeyIndex.Empty, KeyIndex.Empty);

    public bool IsEmpty => _records.IsEmpty;

    /// <summary>Sorted by their places.</summary>
    public IEnumerable<DataRecord> Records => _records.Values;

    public DataRecord? Find(DataPlace place) => _records.GetValueOrDefault(place.Key);

    /// <summary>Returns the records of the place, of the directories around it, and of those in it.</summary>
    public IEnumerable<DataRecord> Overlapping(DataPlace place) =>
        place.Parents.Prepend(place).Select(Find).OfType<DataRecord>().Concat(Lookup(_byParent, place.Key));

    /// <summary>Returns the records of the data that a unit of this name has used.</summary>
    public IEnumerable<DataRecord> UsedBy(string unit) => Naming(unit).Where(record => record.Uses.Any(use => use.Unit == unit));

    /// <summary>Returns the records that have the unit as a user, or as the peer of a user.</summary>
    public IEnumerable<DataRecord> Naming(string unit) => Lookup(_byUnit, unit);

    /// <summary>Replaces the record of a place. Null removes it.</summary>
    public DataCatalog With(DataPlace place, DataRecord? after)
    {
        var before = Find(place);
        if (before == after)
        {
            return this;
        }

        return new(
            after is null ? _records.Remove(place.Key) : _records.SetItem(place.Key, after),
            Update(_byParent, place.Key, ParentsOf(before), ParentsOf(after)),
            Update(_byUnit, place.Key, UnitsOf(before), UnitsOf(after)));
    }

    private static string[] ParentsOf(DataRecord? record) => [.. record?.Place.Parents.Select(parent => parent.Key) ?? []];

    private static string[] UnitsOf(DataRecord? record) => [.. record?.Uses.SelectMany(use => use.UnitAndPeers) ?? []];

    private static KeyIndex Update(KeyIndex index, string key, string[] before, string[] after)
    {
        foreach (string name in before.Except(after))
        {
            var rest = index[name].Remove(key);
            index = rest.IsEmpty ? index.Remove(name) : index.SetItem(name, rest);
        }

        foreach (string name in after.Except(before))
        {
            index = index.SetItem(name, index.GetValueOrDefault(name, _noKeys).Add(key));
        }

        return index;
    }

    private IEnumerable<DataRecord> Lookup(KeyIndex index, string name) =>
        index.TryGetValue(name, out var keys) ? keys.Select(key => _records[key]) : [];
}
