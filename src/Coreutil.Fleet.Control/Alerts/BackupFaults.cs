using Coreutil.Fleet.Registry.Data;

namespace Coreutil.Fleet.Alerts;

/// <summary>The rules for <c>Backup=</c>. Their delay leaves time for the engine's second attempt.</summary>
internal static class BackupFaults
{
    public static IEnumerable<Fault> Find(AlertFacts facts)
    {
        foreach (var (unit, record) in facts.Snapshot.Backups.Where(pair => facts.Snapshot.Jobs.ContainsKey(pair.Key)))
        {
            var job = facts.Snapshot.Jobs[unit];
            if (BackupTimes.FindFailure(job, record) is { } failure)
            {
                yield return AlertKind.DataBackupFailed.Of(unit, $"{unit} {failure}", $"fleetctl data backup {unit}");
            }
            else if (BackupTimes.FindDelay(job, record, facts.Now) is { } delay)
            {
                yield return AlertKind.DataBackupOverdue.Of(unit, $"{unit} {delay}", $"fleetctl data backup {unit}");
            }
        }
    }
}
