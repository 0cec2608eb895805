using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;

namespace Coreutil.Fleet.Applications;

/// <summary>Drops from a record what concerns nothing in the cluster any more, so that it does not grow with each deployment.</summary>
public static class AppCleanup
{
    /// <summary>A record is one value in etcd.</summary>
    public const int MostPrunedRuns = 1000;

    /// <summary>Returns null if nothing is left of the application.</summary>
    public static AppRecord? Tidy(AppRecord app, RegistrySnapshot snapshot)
    {
        int[] recorded = Array.FindAll(app.Recorded, snapshot.Deployments.ContainsKey);

        // A command writes the record before its deployment.
        bool isAwaited = snapshot.Tickets.Values.Any(ticket => ticket.Target?.App == app.Name);
        if (recorded is [] && app.Previews is [] && !isAwaited && !AppRecords.IsInUse(app, snapshot))
        {
            return null;
        }

        var units = snapshot.Jobs.Values.Select(job => job.Id);
        return app with
        {
            Recorded = recorded,
            Halted = Array.FindAll(app.Halted, number => snapshot.Deployments.GetValueOrDefault(number)?.HasNewFiles(snapshot) == true),
            Unproven = app.Unproven is [] ? [] : [.. app.Unproven.Intersect(units)],
            Switched = app.Switched is [] ? [] : [.. app.Switched.Intersect(units)],
            PassedFiles = Array.FindAll(app.PassedFiles, snapshot.UnitFiles.ContainsKey),
            TriedSecrets = Array.FindAll(app.TriedSecrets, secret => snapshot.CurrentSecret(secret.Name) == secret),
            Renames = Array.FindAll(app.Renames, HasUnit),
            PrunedRuns = [.. app.PrunedRuns.TakeLast(MostPrunedRuns)],
        };

        bool HasUnit(UnitRename rename) =>
            snapshot.Jobs.ContainsKey(rename.To) || (rename.IsUnfinished && AppRecords.FindOld(rename, snapshot) is not null);
    }
}
