using Coreutil.Fleet.Api;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Data;

/// <summary>Turns the records of data into the answers of <see cref="IDataApi"/>.</summary>
public static class DataReports
{
    public static IEnumerable<DataCopy> ListCopies(RegistrySnapshot snapshot) => snapshot.Data.Records.SelectMany(CopiesOf)
        .Select(copy => copy with { IsLost = snapshot.HostOf(FormerDisk.MachineOf(copy.MachineId)).IsForgotten });

    public static IEnumerable<DataCopy> CopiesOf(DataRecord record)
    {
        foreach (var uses in record.Uses.GroupBy(use => use.Machine).OrderBy(copy => copy.Min(use => use.Standing)))
        {
            var users = uses.Where(use => use.Unit.Length > 0).Select(UserOf);
            string state = NameOf(uses.Min(use => use.Standing));
            yield return new(record.Place.Key, uses.Key, state, [.. users], uses.Any(use => use.IsPlaced), uses.Max(use => use.Time));
        }
    }

    private static DataUser UserOf(DataUse use) =>
        new(use.Unit, use.App) { KeepsName = use.KeepsName, IsStrict = use.IsStrict, Left = use.IsPlaced ? null : use.Time };

    private static string NameOf(DataStanding standing) => standing switch
    {
        DataStanding.Current => DataCopy.Current,
        DataStanding.BegunEmpty => "begun-empty",
        DataStanding.BegunOlder => "begun-older",
        _ => DataCopy.Older,
    };
}
