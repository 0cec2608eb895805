using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;

namespace Coreutil.Fleet.Applications;

/// <summary>
/// Reads the records of applications. They include the results that the engine has yet to store, so a command may follow a deployment at
/// once, and a registry of an earlier release gives the same answers before and after its migration.
/// </summary>
public static class AppRecords
{
    /// <summary>Returns all records by name, also those of applications that have ended.</summary>
    public static ImmutableSortedDictionary<string, AppRecord> Of(RegistrySnapshot snapshot) =>
        FindUnrecorded(snapshot).Aggregate(snapshot.Apps, (apps, ended) => AppResults.Add(apps, ended, snapshot));

    /// <summary>Returns the record of the application, or null if it has none or has ended.</summary>
    /// <param name="app">Null for the units without an application.</param>
    public static AppRecord? Find(string? app, RegistrySnapshot snapshot) =>
        Of(snapshot).GetValueOrDefault(app ?? "") is { } record && !HasEnded(record, snapshot) ? record : null;

    /// <summary>
    /// True if a user has destroyed the application or each of its units, or if its preview has been removed. One that a rollback has
    /// emptied goes on, and so does one whose first deployment has failed.
    /// </summary>
    public static bool HasEnded(AppRecord app, RegistrySnapshot snapshot) =>
        (app.State != AppState.Live || app.IsPreview || app.GoodFiles.Count > 0) && !IsInUse(app, snapshot);

    /// <summary>True if the application has pruned runs. It then stays until its destroy, also if a rollback has emptied it.</summary>
    public static bool KeepsRuns(AppRecord app, RegistrySnapshot snapshot) =>
        app is { Name.Length: > 0, PrunedRuns.Length: > 0 } && !HasEnded(app, snapshot);

    /// <summary>True if a later command has been applied since that of the plan.</summary>
    public static bool IsOvertaken(DeployPlan plan, RegistrySnapshot snapshot) =>
        snapshot.Apps.GetValueOrDefault(plan.App ?? "")?.Revision > plan.AppRevision;

    /// <summary>Returns the deployments that are over, and whose results no stored record has.</summary>
    public static IEnumerable<Deployment> FindUnrecorded(RegistrySnapshot snapshot) =>
        snapshot.Deployments.Values.Where(deployment => deployment.Progress.IsOver && !IsRecorded(deployment, snapshot));

    /// <summary>Returns the deployments of <see cref="AppRecord.Halted"/>.</summary>
    public static IEnumerable<Deployment> FindHalted(RegistrySnapshot snapshot) =>
        Of(snapshot).Values.SelectMany(app => app.Halted).Select(snapshot.Deployments.GetValueOrDefault).OfType<Deployment>();

    /// <summary>True if only a reader of the history would miss the deployment.</summary>
    public static bool MayForget(Deployment deployment, RegistrySnapshot snapshot) =>
        IsRecorded(deployment, snapshot) && !snapshot.Apps[deployment.Plan.App ?? ""].Halted.Contains(deployment.Number);

    /// <summary>Returns what <c>--share</c> has named for an application. A new preview inherits none of that.</summary>
    public static string[] SharesOf(string? app, RegistrySnapshot snapshot) =>
        (snapshot.FindPreview(app) is { } preview ? preview.Shares : Find(app, snapshot)?.Shares) ?? [];

    /// <summary>Returns the unit that the rename has left, or null.</summary>
    public static Job? FindOld(UnitRename rename, RegistrySnapshot snapshot) =>
        snapshot.Jobs.GetValueOrDefault(rename.From) is { } old && old.Id == rename.FromId ? old : null;

    /// <summary>Returns the record of a new application, which inherits nothing from the deployments that its name has had.</summary>
    /// <param name="ended">The record of the last application of this name, or null.</param>
    public static AppRecord Begin(string name, AppRecord? ended, RegistrySnapshot snapshot) => AppRecord.Create(name) with
    {
        Revision = ended?.Revision ?? 0,
        Previews = ended?.Previews ?? [],
        Recorded = [.. snapshot.Deployments.Values.Where(one => one.Plan.App == name).Select(one => one.Number)],
    };

    /// <summary>Adds what the command of the plan wants.</summary>
    public static AppRecord AddIntent(AppRecord app, DeployPlan plan, RegistrySnapshot snapshot)
    {
        if (plan.Secret is not null)
        {
            return app;
        }

        // A rollback names each instance, although the user has given only the file of their template.
        var given = (plan.Files ?? []).Where(file => plan.IsOfGivenFiles || app.Files.ContainsKey(file.Key));

        // The units without an application have nothing in common, and may be thousands.
        var earlier = app.Name.Length == 0 ? [] : app.Files.Where(file => HasUnitOrData(file.Key));
        var files = given.UnionBy(earlier, file => file.Key).ToDictionary();
        return app with { Files = files, IsPreview = plan.IsOfPreview, State = app.State == AppState.Ended ? AppState.Live : app.State };

        bool HasUnitOrData(string unit) => snapshot.Jobs.ContainsKey(unit) || snapshot.Data.UsedBy(unit).Any();
    }

    internal static bool IsInUse(AppRecord app, RegistrySnapshot snapshot) => app.Name.Length == 0
        || snapshot.FindPreview(app.Name) is not null
        || snapshot.OpenDeployments.Any(deployment => deployment.Plan.App == app.Name)
        || snapshot.Jobs.Values.Any(job => job.App == app.Name);

    private static bool IsRecorded(Deployment deployment, RegistrySnapshot snapshot) =>
        snapshot.Apps.GetValueOrDefault(deployment.Plan.App ?? "")?.Recorded.Contains(deployment.Number) == true;
}
