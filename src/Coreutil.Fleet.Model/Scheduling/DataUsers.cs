using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Scheduling;

public sealed record PlacedJob(Job Job, string MachineId);

/// <summary>The placed jobs of a board by the data that they name. Unlike the record, it has the placements of the present pass.</summary>
public sealed class DataUsers
{
    // Sticky jobs have their own entries, so that thousands of other instances with one directory never read each other.
    private readonly Dictionary<(DataPlace Place, bool IsInside, bool IsSticky), Dictionary<(string, string Machine), Job>> _jobs = [];

    public bool IsEmpty => _jobs.Count == 0;

    public void Add(Job job, string machineId)
    {
        foreach (var key in KeysOf(job))
        {
            if (!_jobs.TryGetValue(key, out var users))
            {
                _jobs[key] = users = [];
            }

            users[(job.Name, machineId)] = job;
        }
    }

    public void Remove(Job job, string machineId)
    {
        foreach (var key in KeysOf(job))
        {
            if (_jobs.TryGetValue(key, out var users) && users.Remove((job.Name, machineId)) && users.Count == 0)
            {
                _jobs.Remove(key);
            }
        }
    }

    public IEnumerable<PlacedJob> Of(DataPlace place) => Of(place, isSticky: true).Concat(Of(place, isSticky: false));

    /// <summary>Returns the other jobs that name the job's data, if one of the two keeps that data. Owners come first.</summary>
    public PlacedJob[] Around(Job job)
    {
        var places = DataView.PlacesOf(job);
        if (places.Length == 0)
        {
            return [];
        }

        var others = places.SelectMany(place => IsKeeper(job, place) ? Of(place) : Of(place, isSticky: true))
            .Where(other => other.Job.Name != job.Name);
        return [.. others.OrderByDescending(other => DataView.RoleOf(other.Job)).ThenBy(other => other.Job.Name, StringComparer.Ordinal)];
    }

    private static bool IsKeeper(Job job, DataPlace place) => DataView.RoleOf(job, place) != DataRole.NonOwner;

    private static IEnumerable<(DataPlace, bool, bool)> KeysOf(Job job)
    {
        foreach (var place in DataView.PlacesOf(job))
        {
            yield return (place, false, IsKeeper(job, place));
            foreach (var parent in place.Parents)
            {
                yield return (parent, true, IsKeeper(job, place));
            }
        }
    }

    private IEnumerable<PlacedJob> Of(DataPlace place, bool isSticky)
    {
        var keys = place.Parents.Prepend(place).Select(outer => (outer, false, isSticky)).Append((place, true, isSticky));
        return keys.Where(_jobs.ContainsKey).SelectMany(key => _jobs[key]).Select(user => new PlacedJob(user.Value, user.Key.Machine));
    }
}
