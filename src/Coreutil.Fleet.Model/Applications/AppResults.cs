using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Applications;

/// <summary>The engine's half of the records. It adds the result of a deployment once, and no rule reads that deployment again.</summary>
public static class AppResults
{
    /// <summary>A record is one value in etcd.</summary>
    public const int MostPrunedRuns = 1000;

    internal static ImmutableSortedDictionary<string, AppRecord> Add(
        ImmutableSortedDictionary<string, AppRecord> apps, Deployment ended, RegistrySnapshot snapshot)
    {
        // An adoption takes units along, so the records of other applications may be outdated too.
        foreach (var app in apps.Values.Where(app => app.Halted.Length + app.PrunedRuns.Length > 0))
        {
            apps = apps.SetItem(app.Name, Supersede(app, ended, snapshot));
        }

        string name = ended.Plan.App ?? "";
        var own = apps.GetValueOrDefault(name) ?? AppRecord.Create(name);

        // A command of an earlier release has not stored what it wanted, and a lost record has taken that along.
        if (ended.Plan.AppId is null || !snapshot.Apps.ContainsKey(name))
        {
            own = AppRecords.AddIntent(own with { Id = ended.Plan.AppId ?? own.Id }, ended.Plan, snapshot);
        }

        // A fleetd that has returned with 0.7.0 sees no preview, so its user may have meant --expire never.
        if (ended.Plan is { AppId: null, Secret: null, IsOfPreview: false })
        {
            own = own with { Previews = Array.ConvertAll(own.Previews, preview => preview with { Deadline = null }) };
        }

        own = ended.Progress.Phase == OperationPhase.Done ? AddSuccess(own, ended.Plan, snapshot) : AddFailure(own, ended, snapshot);
        return apps.SetItem(name, own with
        {
            Recorded = [.. own.Recorded, ended.Number],
            Switched = [.. own.Switched.Union(IdsOf(FindSwitched(ended.Plan), snapshot))],
            TriedSecrets = [.. own.TriedSecrets.Union(ended.Plan.AllSecrets.Select(change => change.To))],
            Renames = AddRenames(own.Renames, ended, snapshot),
            PrunedRuns = [.. own.PrunedRuns, .. FindPruned(ended)],
        });
    }

    /// <summary>Drops what concerns nothing in the cluster any more. Returns null if nothing is left of the application.</summary>
    public static AppRecord? Tidy(AppRecord app, RegistrySnapshot snapshot)
    {
        int[] recorded = Array.FindAll(app.Recorded, snapshot.Deployments.ContainsKey);

        // A command writes the record before its deployment.
        bool isAwaited = snapshot.Tickets.Values.Any(ticket => ticket.Target?.App == app.Name);
        bool isNeeded = AppRecords.IsInUse(app, snapshot) || AppRecords.KeepsRuns(app, snapshot);
        if (recorded is [] && app.Previews is [] && !isAwaited && !isNeeded)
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

    /// <summary>Forgets the halted deployments and the pruned runs of the units that this deployment has taken over.</summary>
    private static AppRecord Supersede(AppRecord app, Deployment later, RegistrySnapshot snapshot)
    {
        bool isDone = later.Progress.Phase == OperationPhase.Done;

        // A unit that came back has taken its runs along. If it is missing again, 'destroy' has asked for a new beginning.
        var returned = later.Plan.Steps.Where(step => step.RunsOnce || isDone).Select(step => step.Unit)
            .Concat(later.PrunedRuns.Keys).ToHashSet();

        // A deployment of a secret keeps each unit's file.
        var files = isDone && later.Plan.Secret is null ? later.Plan.Files ?? [] : [];
        return app with
        {
            PrunedRuns = Array.FindAll(app.PrunedRuns, run => run.Deployment > later.Number || !returned.Contains(run.Unit)),
            Halted = Array.FindAll(app.Halted, number => number > later.Number || !StepsOf(number).Any(IsReplaced)),
        };

        ImmutableArray<DeployStep> StepsOf(int number) => snapshot.Deployments.GetValueOrDefault(number)?.Plan.Steps ?? [];

        bool IsReplaced(DeployStep step) => files.ContainsKey(step.Unit) || files.ContainsKey(Instance.ServiceOf(step.Unit));
    }

    private static AppRecord AddSuccess(AppRecord app, DeployPlan plan, RegistrySnapshot snapshot) => app with
    {
        GoodFiles = plan.Secret is null ? plan.Files ?? [] : app.GoodFiles,
        Unproven = [.. app.Unproven.Except(IdsOf(plan.Files?.Keys ?? plan.Steps.Select(step => step.Unit), snapshot))],
        PassedFiles = [.. app.PassedFiles.Union(plan.TrialFiles ?? [])],
    };

    private static AppRecord AddFailure(AppRecord app, Deployment failed, RegistrySnapshot snapshot)
    {
        var created = failed.Plan.Steps.Where(step => step is { From: null, Target: TargetState.Launched, RunsOnce: false, Renames: null });
        return app with
        {
            Unproven = [.. app.Unproven.Union(IdsOf(created.Select(step => step.Unit), snapshot))],
            Halted = failed.Progress.Phase == OperationPhase.Halted ? [.. app.Halted, failed.Number] : app.Halted,
        };
    }

    /// <summary>A rollback brings a pruned service back only loaded, whether its trigger returns or not.</summary>
    private static IEnumerable<string> FindSwitched(DeployPlan plan) =>
        from step in plan.Steps
        where step.FromTarget is not null || (plan.Undoes is not null && step is { From: null, Target: TargetState.Loaded })
        select step.Unit;

    /// <summary>A deployment of the old unit's file shows that its user knows the state of that unit.</summary>
    private static UnitRename[] AddRenames(UnitRename[] earlier, Deployment ended, RegistrySnapshot snapshot)
    {
        var (_, plan, progress) = ended;
        bool hasFailed = progress is { Phase: OperationPhase.Halted } or { Phase: OperationPhase.Done, Error: not null };
        var deployed = plan.Steps.Where(_ => plan.IsOfGivenFiles).Select(step => step.Unit).ToHashSet();
        var added =
            from step in plan.Steps
            where step.Renames is not null
            let old = step.Renames
            let left = snapshot.Jobs.GetValueOrDefault(old.Unit)
            let id = left?.CreatedIndex <= plan.KnownIndex ? left.Id : null
            select new UnitRename(old.Unit, step.Unit, hasFailed && old.Target != TargetState.Inactive, id);
        var kept = earlier.Select(rename => rename with { IsUnfinished = rename.IsUnfinished && !deployed.Contains(rename.From) });
        return [.. added.UnionBy(kept, rename => (rename.From, rename.To))];
    }

    private static IEnumerable<string> IdsOf(IEnumerable<string> units, RegistrySnapshot snapshot) =>
        units.Select(snapshot.Jobs.GetValueOrDefault).OfType<Job>().Select(job => job.Id);

    private static IEnumerable<PrunedRun> FindPruned(Deployment ended) =>
        from removal in ended.Plan.Removals
        where ended.PrunedRuns.ContainsKey(removal.Unit)
        select new PrunedRun(removal.Unit, removal.From, ended.PrunedRuns[removal.Unit], ended.Number);
}
