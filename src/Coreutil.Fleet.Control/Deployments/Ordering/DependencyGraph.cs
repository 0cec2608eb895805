using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Deployments.Ordering;

/// <summary>
/// Knows which services need which, also across machines and through units that do not change. It orders the jobs, the new and the changed
/// units, the restore and the removals of a deployment. The instances of a template are one service, because they are deployed together.
/// </summary>
public sealed class DependencyGraph
{
    private readonly IReadOnlyDictionary<string, Job> _units;
    private readonly ILookup<string, Job> _services;
    private readonly Dictionary<string, Dependency[]> _edges = new(StringComparer.Ordinal);
    private readonly Dictionary<string, int> _ranks;

    /// <param name="units">All units of the cluster, with the files whose order is wanted.</param>
    /// <param name="roots">The units to order. The graph has only their services and what those need.</param>
    public DependencyGraph(IReadOnlyDictionary<string, Job> units, IEnumerable<string> roots)
    {
        _units = units;
        _services = units.Values.ToLookup(job => job.Service, StringComparer.Ordinal);
        _ranks = GraphSearch.Rank(roots.Select(Instance.ServiceOf).Order(StringComparer.Ordinal), NeighboursOf);
    }

    /// <summary>Returns a place in the order by name, in which needed services are moved forward. Those of a cycle share a place.</summary>
    public int RankOf(string unit) => _ranks[Instance.ServiceOf(unit)];

    /// <summary>Returns the services that the unit needs directly or through others, except those that need it in turn.</summary>
    public IEnumerable<string> FindNeeded(string unit) =>
        GraphSearch.PostOrder([Instance.ServiceOf(unit)], NeighboursOf).Where(service => RankOf(service) != RankOf(unit));

    /// <summary>Returns the jobs, each after the units that it needs. One instance of a job may need another, so these are units.</summary>
    public List<string> OrderJobs(IEnumerable<string> jobs) => GraphSearch.PostOrder(jobs.Order(StringComparer.Ordinal), UnitsNeededBy);

    /// <summary>Returns the longest chain of waits below the services of these units, and below each service that they need.</summary>
    /// <param name="waits">False if the two services may have the same depth. No dependency within a cycle counts.</param>
    internal Dictionary<string, int> FindDepths(IEnumerable<string> units, Func<Dependency, bool> waits)
    {
        var ranks = GraphSearch.Rank(units.Select(Instance.ServiceOf), service => BindingEdgesOf(service).Select(edge => edge.Unit));
        var depths = new Dictionary<string, int>(StringComparer.Ordinal);
        foreach (var cycle in ranks.Keys.GroupBy(service => ranks[service]).OrderBy(cycle => cycle.Key))
        {
            var outward = cycle.SelectMany(BindingEdgesOf).Where(edge => ranks[edge.Unit] != cycle.Key);
            int depth = outward.Select(edge => depths[edge.Unit] + (waits(edge) ? 1 : 0)).DefaultIfEmpty().Max();
            foreach (string service in cycle)
            {
                depths[service] = depth;
            }
        }

        return depths;
    }

    private IEnumerable<string> UnitsNeededBy(string unit)
    {
        var instances = _services[unit].Select(instance => instance.Name);
        if (!_units.TryGetValue(unit, out var job))
        {
            return instances;
        }

        var needs = DependenciesOf(job).Where(need => need.Kind != DependencyKinds.Trigger && IsBinding(unit, need));
        return needs.Select(need => need.Unit).Concat(instances);
    }

    /// <summary>A <c>Connect=</c> that closes a cycle gives way, so that it never cancels an order which <c>After=</c> states.</summary>
    private bool IsBinding(string unit, Dependency need) => need.Kind != DependencyKinds.Connect || RankOf(need.Unit) != RankOf(unit);

    private IEnumerable<Dependency> BindingEdgesOf(string service) => EdgesOf(service).Where(edge => IsBinding(service, edge));

    private IEnumerable<string> NeighboursOf(string service) => EdgesOf(service).Select(edge => edge.Unit);

    private Dependency[] EdgesOf(string service)
    {
        if (!_edges.TryGetValue(service, out var edges))
        {
            var needs = _services[service].SelectMany(DependenciesOf).Select(need => need with { Unit = Instance.ServiceOf(need.Unit) });
            edges = [.. needs.Distinct().OrderBy(edge => edge.Unit, StringComparer.Ordinal)];
            _edges[service] = edges;
        }

        return edges;
    }

    private IEnumerable<Dependency> DependenciesOf(Job job) =>
        Dependency.Of(job, DependencyKinds.All).Where(need => _units.ContainsKey(need.Unit) || _services.Contains(need.Unit));
}
