using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Data.Runs;

/// <summary>Derives the identity of a unit's data from the registry, so it is right before the engine has stored it.</summary>
internal sealed class DataIdentities(ClusterState state)
{
    private const int MostFormerUnits = 3;

    private readonly DataRules _rules = new(state);
    private readonly BackupRecord[] _orphans = [.. state.Backups.Values.Where(record => !state.Jobs.ContainsKey(record.Unit))];

    /// <summary>Returns null until the data has a record.</summary>
    public DataIdentity? Of(Job job)
    {
        var record = state.Backups.GetValueOrDefault(job.Name);
        string[] data = DataRules.KeysOf(job);
        string? id = DataRules.PlacesOf(job).Select(place => state.Data.Find(place)?.Id).FirstOrDefault(one => one is not null);
        var identity = record?.Identity ?? (id is null ? null : new(id, data, []));
        if (FindPredecessor(job) is { Identity: { } inherited } predecessor)
        {
            var names = inherited.FormerUnits.Prepend(predecessor.Unit).Except([job.Name]);
            identity = inherited with { FormerUnits = [.. names.Take(MostFormerUnits)] };
        }

        return identity is null ? null : identity with { Data = data, Home = _rules.HomeOf(job) };
    }

    /// <summary>Returns the record of a unit that is gone, and has saved the same files later than this one. Null: there is none.</summary>
    public BackupRecord? FindPredecessor(Job job)
    {
        var own = state.Backups.GetValueOrDefault(job.Name)?.LastSuccess ?? DateTimeOffset.MinValue;
        return _orphans.Where(orphan => orphan.LastSuccess > own && HasSameFiles(orphan)).MaxBy(orphan => orphan.LastSuccess);

        bool HasSameFiles(BackupRecord orphan) => orphan.Identity is { Home: { } home } identity
            && identity.Data.Intersect(DataRules.KeysOf(job)).Any() && home == _rules.HomeOf(job);
    }
}
