using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Registry.Data;

/// <summary>A volume or directory that a strict service has on a machine, as the record of data says.</summary>
/// <param name="Data">The <see cref="DataPlace.Key"/>.</param>
/// <param name="Stamp"><inheritdoc cref="DataUse.Stamp"/></param>
public sealed record RecordedCopy(string Unit, string Data, long Stamp)
{
    public static IEnumerable<RecordedCopy> Of(Job job, string machineId, DataCatalog data)
    {
        if (job is not { Requirements.IsStrict: true, IsExtra: false } || DataView.RoleOf(job) != DataRole.Owner)
        {
            return [];
        }

        return
            from place in NamedData.WrittenPlaces(job.Requirements.Data)
            let stamp = data.Find(place)?.StampOn(machineId)
            where stamp is not null
            select new RecordedCopy(job.Name, place.Key, stamp.Value);
    }
}
