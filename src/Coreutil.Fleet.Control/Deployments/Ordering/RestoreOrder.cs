using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments.Ordering;

/// <summary>Finds the steps that a restore undoes before another one, because an old file needs the old versions of other units.</summary>
internal sealed class RestoreOrder
{
    private readonly ILookup<string, DeployStep> _open;
    private readonly Lazy<DependencyGraph> _graph;
    private readonly Dictionary<string, DeployStep[]> _earlier = new(StringComparer.Ordinal);

    /// <param name="open">The steps that will give a unit its old file back.</param>
    public RestoreOrder(DeployStep[] open, ClusterState state)
    {
        _open = open.ToLookup(step => Instance.ServiceOf(step.Unit), StringComparer.Ordinal);
        _graph = new(() => new(WithOldFiles(open, state), open.Select(step => step.Unit)));
    }

    /// <summary>Returns the open steps of the services that the step's unit needs. The first one waits for no other.</summary>
    public DeployStep[] Before(DeployStep step)
    {
        string service = Instance.ServiceOf(step.Unit);
        if (step.From is null || _open.Count < 2 || !_open.Contains(service))
        {
            return [];
        }

        if (!_earlier.TryGetValue(service, out var steps))
        {
            var graph = _graph.Value;
            var needed = graph.FindNeeded(service).OrderBy(graph.RankOf).ThenByDescending(name => name, StringComparer.Ordinal);
            steps = [.. needed.SelectMany(name => _open[name])];
            _earlier[service] = steps;
        }

        return steps;
    }

    private static Dictionary<string, Job> WithOldFiles(DeployStep[] steps, ClusterState state)
    {
        var units = state.Jobs.ToDictionary();
        foreach (var step in steps.DistinctBy(step => step.Unit))
        {
            if (state.FindFile(step.From!) is { } old)
            {
                units[step.Unit] = units[step.Unit].With(old);
            }
        }

        return units;
    }
}
