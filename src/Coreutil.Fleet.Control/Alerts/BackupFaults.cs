using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Alerts;

/// <summary>The rules for <c>Backup=</c>. Their delay leaves time for the engine's second attempt.</summary>
internal static class BackupFaults
{
    private const string Cluster = "cluster";

    public static IEnumerable<Fault> Find(AlertFacts facts) =>
        FindOfUnits(facts).Concat(facts.Snapshot.ClusterBackupSecret is null ? [] : FindOfCluster(facts.Snapshot.ClusterBackup));

    private static IEnumerable<Fault> FindOfCluster(ClusterBackupState state)
    {
        const string Next = "coreutil setup backup";
        if (state.Proof.Error is { } damage)
        {
            string next = state.Proof.IsDamaged ? $"{Next} --repair" : Next;
            yield return AlertKind.BackupCheckFailed.Of(Cluster, $"the cluster has failed the check of its backups: {damage}", next);
        }
        else if (state.Error is { } error)
        {
            yield return AlertKind.DataBackupFailed.Of(Cluster, $"the backup of the cluster was not uploaded: {error}", Next);
        }
    }

    private static IEnumerable<Fault> FindOfUnits(AlertFacts facts)
    {
        foreach (var (unit, record) in facts.Snapshot.Backups.Where(pair => facts.Snapshot.Jobs.ContainsKey(pair.Key)))
        {
            var job = facts.Snapshot.Jobs[unit];
            if (BackupTimes.FindFailedProof(job, record) is { } failedProof)
            {
                // A repair may have several steps, and the list has the whole text of the next one.
                string verb = record.Proof.IsDamaged ? "list" : "verify";
                yield return AlertKind.BackupCheckFailed.Of(unit, $"{unit} {failedProof}", "fleetctl data", verb, unit);
            }

            if (BackupTimes.FindFailure(job, record) is { } failure)
            {
                yield return AlertKind.DataBackupFailed.Of(unit, $"{unit} {failure}", "fleetctl data backup", unit);
            }
            else if (BackupTimes.FindDelay(job, record, facts.Now) is { } delay)
            {
                yield return AlertKind.DataBackupOverdue.Of(unit, $"{unit} {delay}", "fleetctl data backup", unit);
            }
        }
    }
}
