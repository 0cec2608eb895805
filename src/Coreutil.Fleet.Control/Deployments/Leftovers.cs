using System.Collections.Immutable;
using Coreutil.Fleet.Applications;
using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>Knows what a failed deployment leaves behind, and what the next attempt must therefore wait for.</summary>
internal static class Leftovers
{
    /// <summary>Returns the new units that a restore does not destroy, apart from the commands that have begun.</summary>
    public static HashSet<string> FindKept(DeployPlan plan, IReadOnlyDictionary<string, Job> jobs)
    {
        // The data of a renamed service goes back to its old unit.
        var renamed = plan.Steps.Where(step => step.Renames is not null).Select(step => Instance.ServiceOf(step.Unit)).ToHashSet();
        var kept = FindKeptForData(plan, jobs).Concat(FindKeptForJobs(plan, jobs));
        return [.. kept.Where(name => !renamed.Contains(Instance.ServiceOf(name)))];
    }

    /// <summary>Returns the new units that a failed job needs. The job stays, and could not be restarted without them.</summary>
    public static HashSet<string> FindKeptForJobs(DeployPlan plan, IReadOnlyDictionary<string, Job> jobs)
    {
        string[] failed = [.. plan.Steps.Where(HasFailed).Select(step => step.Unit)];
        if (failed.Length == 0)
        {
            return [];
        }

        var created = plan.Steps.Where(step => step is { From: null, RunsOnce: false }).Select(step => step.Unit);
        return [.. new DependencyGraph(jobs, failed).OrderJobs(failed).Intersect(created).Where(jobs.ContainsKey)];

        bool HasFailed(DeployStep step) => step.RunsOnce && jobs.TryGetValue(step.Unit, out var job)
            && job.Unit.Hash == step.To && job.OnlyRun?.Result is RunResult.Failed or RunResult.Unknown;
    }

    /// <summary>Returns each new sticky unit that has a machine, because its data is there, and the units that it needs.</summary>
    private static HashSet<string> FindKeptForData(DeployPlan plan, IReadOnlyDictionary<string, Job> jobs)
    {
        var created = plan.Steps.Where(step => step.From is null).Select(step => step.Unit).ToHashSet(StringComparer.Ordinal);
        var sticky = created.Where(name => jobs.GetValueOrDefault(name) is { Requirements.IsSticky: true, TargetMachine: not null });
        return [.. sticky.SelectMany(name => Dependents.NeedsOf(name, NeedsOf).Add(name)).Where(created.Contains).Where(jobs.ContainsKey)];

        ImmutableArray<string> NeedsOf(string name) =>
            jobs.TryGetValue(name, out var job) ? [.. Dependency.UnitsOf(job, DependencyKinds.Tie)] : [];
    }

    /// <summary>Returns the units that a restore has kept, and that no deployment has seen healthy since.</summary>
    public static HashSet<string> FindUnproven(RegistrySnapshot snapshot) =>
    [
        .. from app in AppRecords.Of(snapshot).Values
           where app.Unproven is not []
           from job in snapshot.Jobs.Values
           where (job.App ?? "") == app.Name && app.Unproven.Contains(job.Id)
           select job.Name,
    ];

    /// <summary>True if a unit that has its file already needs a step all the same.</summary>
    public static bool NeedsCheck(Job job, ClusterState state, bool isUnproven)
    {
        if (job.StaysSticky)
        {
            return true;
        }

        if (job is { RunsOnce: true, Application.IsJob: true })
        {
            return job.OnlyRun?.Result != RunResult.Succeeded;
        }

        return (job.RunsOnce || isUnproven) && !job.IsGlobal && !Readiness.IsHealthy(state, job)
            && !Readiness.HasFinished(state, job, job.TargetMachine);
    }

    /// <summary>Returns the kept units that have failed. The next attempt starts them again, as it would start a new unit.</summary>
    public static IEnumerable<Job> FindFailed(DeployPlan plan, ClusterState state) => plan.Steps
        .Where(step => step is { IsCheck: true, RunsOnce: false, Target: TargetState.Launched }).Select(step => state.Jobs[step.Unit])
        .Where(job => !Readiness.IsHealthy(state, job) && Readiness.FindFailure(state, job, job.TargetMachine) is not null);
}
