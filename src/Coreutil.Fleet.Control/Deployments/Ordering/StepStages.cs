using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Deployments.Ordering;

/// <summary>
/// Sorts the steps of a deployment into stages. First come the units that a job needs, then that job, then the next job with its needs,
/// and all other units last. The new units of a stage begin together, so one that waits for another unit gets a later stage.
/// </summary>
internal static class StepStages
{
    /// <summary>
    /// Returns the steps with their stages, service by service. In each stage the new units come first, because the others may need them
    /// without saying so. Templates come last, so that no new instance gets an untested file.
    /// </summary>
    /// <param name="planned">All units of the cluster, with their new files.</param>
    public static IOrderedEnumerable<DeployStep> Sort(IReadOnlyList<DeployStep> steps, IReadOnlyDictionary<string, Job> planned)
    {
        var graph = new DependencyGraph(planned, steps.Select(step => step.Unit));
        var jobs = steps.Where(step => step.RunsOnce && planned[step.Unit].Application.IsJob).Select(step => step.Unit).ToHashSet();
        var phases = FindPhases(jobs, graph);
        var depths = FindDepths(steps, graph);
        int deepest = depths.Values.DefaultIfEmpty().Max();
        var stages = steps.Select(PlaceOf).Distinct().Order().ToList();
        return steps.Select(step => step with { Stage = stages.BinarySearch(PlaceOf(step)) })
            .OrderBy(step => step.Target == TargetState.Inactive)
            .ThenBy(step => step.Stage)
            .ThenBy(step => !step.IsDemoting)
            .ThenBy(step => step.From is not null)
            .ThenBy(step => step.From is null ? 0 : graph.RankOf(step.Unit))
            .ThenBy(step => Instance.ServiceOf(step.Unit), StringComparer.Ordinal);

        (int Phase, int Depth) PlaceOf(DeployStep step)
        {
            // A socket that stops goes just before its service, because it frees the port.
            string? triggered = step.IsDemoting ? planned[step.Unit].Requirements.Triggered : null;
            string service = Instance.ServiceOf(triggered ?? step.Unit);
            int phase = phases.GetValueOrDefault(jobs.Contains(step.Unit) ? step.Unit : service, int.MaxValue);
            return (phase, depths.GetValueOrDefault(service, deepest));
        }
    }

    /// <summary>Gives each job an odd number, and each service the even number before the first job that needs it.</summary>
    private static Dictionary<string, int> FindPhases(HashSet<string> jobs, DependencyGraph graph)
    {
        var phases = new Dictionary<string, int>(StringComparer.Ordinal);
        int phase = 0;
        foreach (string unit in graph.OrderJobs(jobs))
        {
            if (jobs.Contains(unit))
            {
                phases[unit] = phase + 1;
                phase += 2;
            }
            else
            {
                phases.TryAdd(Instance.ServiceOf(unit), phase);
            }
        }

        return phases;
    }

    /// <summary>New units that are only tied to each other begin together, because a unit may need its sidekick to be healthy.</summary>
    private static Dictionary<string, int> FindDepths(IReadOnlyList<DeployStep> steps, DependencyGraph graph)
    {
        var active = steps.Where(step => step.Target != TargetState.Inactive).ToList();
        var replaced = active.Where(step => step.From is not null).Select(step => Instance.ServiceOf(step.Unit)).ToHashSet();
        return graph.FindDepths(active.Where(step => step.From is null).Select(step => step.Unit), Waits);

        bool Waits(Dependency need) => need.Kind switch
        {
            DependencyKinds.After or DependencyKinds.Connect => true,
            DependencyKinds.Requires or DependencyKinds.Trigger => replaced.Contains(need.Unit),
            _ => false,
        };
    }
}
