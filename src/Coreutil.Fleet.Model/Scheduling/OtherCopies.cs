using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Says where else the data of a unit is, so that no advice takes it for the only copy.</summary>
public static class OtherCopies
{
    /// <summary>True if the unit is a replica, and another instance of its service can take its place.</summary>
    /// <param name="remaining">The units that still have their data.</param>
    public static bool HasReplica(Job job, IEnumerable<Job> remaining) =>
        job.Requirements.Service.HasPrimary && remaining.Any(other => DataView.AreSiblings(job.Name, other.Name));

    /// <summary>Returns the unit whose backups have all that this one writes, which may be itself. Null if there is none.</summary>
    /// <param name="neighbours">The units of its machine.</param>
    public static Job? FindSaver(Job job, IEnumerable<Job> neighbours)
    {
        if (job.Application.Backup is not null)
        {
            return job;
        }

        return neighbours.FirstOrDefault(other => other.Application.Backup is not null && Covers([other], job));
    }

    /// <summary>True if the job writes data, and the owners write each of its places or a directory above that.</summary>
    public static bool Covers(IEnumerable<Job> owners, Job job)
    {
        var covered = owners.SelectMany(PlacesOf).ToHashSet();
        return PlacesOf(job) is [_, ..] places && places.All(place => place.Parents.Prepend(place).Any(covered.Contains));

        static DataPlace[] PlacesOf(Job unit) => NamedData.WrittenPlaces(unit.Requirements.Data);
    }
}
