namespace Coreutil.Fleet.Registry;

/// <summary>Whose history has a unit file. The later kinds give way first.</summary>
public enum FileOwner
{
    Permanent,
    Preview,
    EndedPreview,
}

/// <summary>A unit file that a stored unit or a deployment names.</summary>
public sealed record OwnedFile(string Unit, string Hash, FileOwner Owner)
{
    /// <summary>Returns those of the stored units, and then those of the deployments, the newest first.</summary>
    public static IEnumerable<OwnedFile> ListAll(RegistrySnapshot snapshot)
    {
        var stored =
            from job in snapshot.Jobs.Values
            from hash in job.Version.Hashes
            select new OwnedFile(job.Name, hash, snapshot.IsOfPreview(job) ? FileOwner.Preview : FileOwner.Permanent);
        var withUnits = snapshot.Jobs.Values.Select(job => job.App).ToHashSet();
        var plans = snapshot.Deployments.Values.Reverse().Select(deployment => deployment.Plan).ToList();
        var latest = plans.DistinctBy(plan => plan.App).ToDictionary(plan => plan.App ?? "");
        return stored.Concat(plans.SelectMany(plan => ListOf(plan, OwnerOf(plan))));

        // A preview that has become permanent keeps its history, and so does an earlier application of a preview's name.
        FileOwner OwnerOf(DeployPlan plan)
        {
            if (!plan.IsOfPreview)
            {
                return FileOwner.Permanent;
            }

            if (snapshot.FindPreview(plan.App) is { } preview)
            {
                return preview.IsActive ? FileOwner.Preview : FileOwner.EndedPreview;
            }

            return withUnits.Contains(plan.App) || !latest[plan.App ?? ""].IsOfPreview ? FileOwner.Permanent : FileOwner.EndedPreview;
        }
    }

    private static IEnumerable<OwnedFile> ListOf(DeployPlan plan, FileOwner owner) =>
    [
        .. from step in plan.Steps
           from hash in ((string?[])[step.From, step.To]).OfType<string>()
           select new OwnedFile(step.Unit, hash, owner),
        .. plan.Removals.Select(removal => new OwnedFile(removal.Unit, removal.From, owner)),
    ];
}
