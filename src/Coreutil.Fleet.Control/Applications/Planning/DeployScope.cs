using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Admission.Proposals;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Applications.Planning;

/// <summary>The units that a deployment concerns: those that get files, and those that go.</summary>
/// <param name="Proposal">The same change for <see cref="AdmissionRules"/>.</param>
public sealed record DeployScope(string? App, Dictionary<string, StoredUnit> Files, Proposal Proposal)
{
    private const string NeedsPrune = "only --prune removes it";

    public DeployRemoval[] Removals { get; init; } = [];

    /// <summary>The units that are adopted, and those that stay although their files are gone.</summary>
    public OperationStep[] Notes { get; init; } = [];

    /// <summary>The previews that use a secret of the deployment, and get its value afterwards.</summary>
    public string[] LaterPreviews { get; init; } = [];

    public IEnumerable<string> Adopted => Notes.Where(note => note.Action == StepAction.Adopt).Select(note => note.Unit);

    /// <summary>Returns what a deployment would say of the files in any cluster.</summary>
    public static Verdict JudgeFiles(IReadOnlyDictionary<string, StoredUnit> files, string? app)
    {
        var (scope, refusal) = OfFiles(new(files, app), RegistrySnapshot.Empty);
        return scope is null ? new(refusal) : AdmissionRules.Judge(scope.Proposal with { Kind = ProposalKind.FilesOnly });
    }

    /// <param name="app">If this is a preview and the values are the current ones, only its units get them.</param>
    internal static DeployScope OfSecrets(SecretVersion[] secrets, string? app, RegistrySnapshot snapshot)
    {
        // A unit that lacks a further secret goes on waiting, and gets all values together with that one.
        var next = DeployFiles.WithSecrets(secrets, snapshot).Select(file => snapshot.Jobs[file.Key].With(file.Value));
        Job[] lacking = [.. next.Where(job => job.Application.MissingSecret is null || job.TargetMachine is not null)];
        string[] changing = [.. secrets.Where(one => one != snapshot.CurrentSecret(one.Name)).Select(one => one.Name)];
        if (changing.Length == 0 && snapshot.FindPreview(app) is not null)
        {
            return OfUnits(Array.FindAll(lacking, job => job.App == app));
        }

        // A preview that cannot restart must not keep a permanent application from its new value.
        // That application may have no units at present, because its deployment has failed for the old value.
        bool concernsPermanent = lacking.Concat(snapshot.Jobs.Values.Where(UsesChanging)).Any(job => !snapshot.IsOfPreview(job))
            || AppRecords.Of(snapshot).Values.Any(WantsChanging);

        // If the permanent units have their values already, a repeated command still waits for no preview.
        bool isShared = snapshot.Jobs.Values.Any(job => !snapshot.IsOfPreview(job) && UsesAny(job));
        var isLater = lacking.ToLookup(FollowsLater);
        return OfUnits([.. isLater[false]]) with { LaterPreviews = [.. isLater[true].Select(job => job.App).OfType<string>().Distinct()] };

        bool FollowsLater(Job job)
        {
            if (!snapshot.IsOfPreview(job))
            {
                return false;
            }

            bool wouldHoldUp = isShared && snapshot.OpenDeployments.Any(deployment => deployment.Plan.App == job.App);
            return concernsPermanent || wouldHoldUp;
        }

        bool UsesAny(Job job) => secrets.Any(secret => job.Application.SecretNames.Contains(secret.Name));

        bool UsesChanging(Job job) => job.Application.SecretNames.Intersect(changing).Any();

        bool WantsChanging(AppRecord one) => !one.IsPreview && !AppRecords.HasEnded(one, snapshot) && FindAbsent(one).Any(UsesChanging);

        IEnumerable<Job> FindAbsent(AppRecord one) =>
            from wanted in one.Files
            where !snapshot.Jobs.ContainsKey(wanted.Key)
            let file = snapshot.FindFile(wanted.Value)
            where file is not null
            select Job.Planned(wanted.Key, file, TargetState.Inactive);

        DeployScope OfUnits(Job[] changed)
        {
            var files = changed.ToDictionary(job => job.Name, job => job.Unit);
            return new(AppHistory.FindOwner(files.Keys, snapshot), files, new(snapshot, changed));
        }
    }

    /// <summary>Returns the scope, or the reason why the order makes no sense.</summary>
    internal static (DeployScope? Scope, string? Refusal) OfFiles(DeployOrder order, RegistrySnapshot snapshot)
    {
        if (order.WhyMalformed() is { } malformed)
        {
            return (null, malformed);
        }

        var (instances, badCount) = InstancePlan.For(order.Files, ClusterState.Of(snapshot));
        if (badCount is not null)
        {
            return (null, badCount);
        }

        var files = DeployFiles.Pin(instances.Files, snapshot);
        var covered = FindCovered(files, order.App, snapshot);
        string[] withoutFile = order is { App: { } app, IsWhole: true } ? [.. Pruning.FindDropped(app, instances, snapshot)] : [];
        var (renames, doubt) = order.Undone is { } undone
            ? Renames.Undo(undone, covered, snapshot)
            : Renames.Find(withoutFile.Except(instances.Surplus).Select(name => snapshot.Jobs[name]), covered, snapshot);
        string[] surplus = [.. instances.Surplus.Union(FindNamed(order, renames).Where(snapshot.Jobs.ContainsKey))];
        var (removed, kept) = ChooseRemoved(order, surplus, withoutFile, renames, covered, snapshot);
        var concerned = covered.Concat(renames.Select(rename => rename.Old)).Select(job => job.Name).ToHashSet();
        if ((doubt ?? Renames.WhyUnfinished(concerned, snapshot) ?? WhyNotRenamed(order, renames, kept, snapshot)) is { } badRename)
        {
            return (null, badRename);
        }

        var proposal = new Proposal(snapshot, [.. covered.ExceptBy(removed, job => job.Name)])
        {
            Kind = ProposalKind.Deployment,
            IsRollback = order.Undone is not null,
            App = order.App,
            Removed = removed,
            Renamed = renames.ToDictionary(rename => rename.New.Name, rename => rename.Old.Name),
        };
        var scope = new DeployScope(order.App, files.ExceptBy(removed, file => file.Key).ToDictionary(), proposal)
        {
            Removals = [.. removed.Select(name => Pruning.RemovalOf(snapshot.Jobs[name]))],
            Notes = [.. FindAdopted(covered, snapshot), .. kept],
        };
        return (scope, null);
    }

    /// <summary>Returns the new and the present units that the files cover, as they would be.</summary>
    private static List<Job> FindCovered(Dictionary<string, StoredUnit> files, string? app, RegistrySnapshot snapshot)
    {
        var covered = new List<Job>();
        foreach (string name in files.Keys.Union(snapshot.Jobs.Keys))
        {
            var present = snapshot.Jobs.GetValueOrDefault(name);
            var file = files.GetValueOrDefault(name) ?? files.GetValueOrDefault(Instance.ServiceOf(name));
            if (file is not null && (present is not { IsExtra: true } || files.ContainsKey(name)))
            {
                var job = present?.With(file) ?? Job.Planned(name, file, TargetState.Launched);
                covered.Add(job with { App = app, IsDeployed = true });
            }
        }

        return covered;
    }

    private static IEnumerable<OperationStep> FindAdopted(List<Job> covered, RegistrySnapshot snapshot) => covered
        .Where(job => snapshot.Jobs.TryGetValue(job.Name, out var present) && present.App != job.App)
        .OrderBy(job => job.Name, StringComparer.Ordinal)
        .Select(job => new OperationStep(StepAction.Adopt, [job.Name]));

    /// <summary>Returns the units that the order removes by name. The rollback of a rename adds the new unit and its template.</summary>
    private static IEnumerable<string> FindNamed(DeployOrder order, List<Rename> renames) => order.Undone is { } undone
        ? order.Remove.Union(renames.SelectMany(rename => (string[])[rename.Old.Name, rename.Old.Service]).Where(undone.Creates))
        : order.Remove;

    private static string? WhyNotRenamed(DeployOrder order, List<Rename> renames, OperationStep[] kept, RegistrySnapshot snapshot)
    {
        foreach (var rename in renames)
        {
            if (Array.Find(kept, step => step.Unit == rename.Old.Name) is { Note: var reason })
            {
                string edit = order.Undone is null ? "write the new name into that unit's file too" : "deploy the old files";
                string advice = reason == NeedsPrune ? "add --prune to rename it" : $"{edit}, or destroy that unit first";
                return $"{rename}, which stays, because {reason}: {advice}";
            }

            if (Renames.WhyNotNow(rename, snapshot) is { } obstacle)
            {
                return obstacle;
            }
        }

        return null;
    }

    /// <summary>Divides the units that the order does not want into those that go, and those that stay for a reason.</summary>
    /// <param name="surplus">They go without --prune.</param>
    /// <param name="withoutFile">They go only with --prune.</param>
    private static (string[] Removed, OperationStep[] Kept) ChooseRemoved(
        DeployOrder order, string[] surplus, string[] withoutFile, List<Rename> renames, List<Job> covered, RegistrySnapshot snapshot)
    {
        string[] unwanted = [.. surplus.Union(withoutFile)];
        var wanted = covered.ExceptBy(unwanted, job => job.Name).ToDictionary(job => job.Name);
        var succeeded = renames.Select(rename => rename.Old.Name).Concat(Renames.FindSuperseded(snapshot))
            .SelectMany(name => (string[])[name, Instance.ServiceOf(name)]);

        // A preview keeps no unit of a permanent application from leaving.
        var ofPreviews = snapshot.Jobs.Values.Where(job => snapshot.FindPreview(order.App) is null && snapshot.IsOfPreview(job));
        var planned = snapshot.Jobs.RemoveRange(ofPreviews.Select(job => job.Name)).SetItems(wanted);
        var needed = Pruning.FindKept(unwanted, succeeded, planned);
        string[] removable = [.. unwanted.Except(needed.Select(step => step.Unit))];
        if (order.IsPruning)
        {
            return (removable, needed);
        }

        var unpruned = removable.Except(surplus).Select(name => OperationStep.Skip(name, NeedsPrune));
        return ([.. removable.Intersect(surplus)], [.. needed, .. unpruned]);
    }
}
