using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;

namespace Coreutil.Fleet.Applications;

/// <summary>Adds what a command wants to the record of its application.</summary>
public static class AppIntents
{
    /// <summary>Returns the record of a new application, which inherits nothing from the deployments that its name has had.</summary>
    /// <param name="ended">The record of the last application of this name, or null.</param>
    public static AppRecord Begin(string name, AppRecord? ended, RegistrySnapshot snapshot) => AppRecord.Create(name) with
    {
        Revision = ended?.Revision ?? 0,
        Previews = ended?.Previews ?? [],
        Recorded = [.. snapshot.Deployments.Values.Where(one => one.Plan.App == name).Select(one => one.Number)],
    };

    public static AppRecord Add(AppRecord app, DeployPlan plan, RegistrySnapshot snapshot)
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
}
