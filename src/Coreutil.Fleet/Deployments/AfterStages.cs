using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Divides the stages of <see cref="JobStages"/> further, so that a new unit begins when the units of its <c>After=</c> are healthy, also
/// on other machines. Units that need each other still begin together, because neither could become healthy alone.
/// </summary>
/// <param name="planned">The jobs of the cluster with their new files.</param>
internal sealed class AfterStages(IReadOnlyDictionary<string, Job> planned)
{
    private readonly Dictionary<string, ImmutableArray<string>> _needs = new(StringComparer.Ordinal);
    private readonly ILookup<string, Job> _services = planned.Values.ToLookup(job => job.Service, StringComparer.Ordinal);

    public IEnumerable<DeployStep> Refine(DeployStep[] steps)
    {
        var created = steps.Where(step => step is { From: null, Target: not TargetState.Inactive }).Select(ServiceOf).Distinct();
        var depths = FindDepths([.. created.SelectMany(service => Dependents.NeedsOf(service, NeedsOf).Add(service)).Distinct()]);
        int deepest = depths.Values.DefaultIfEmpty().Max();
        var stages = steps.Select(PlaceOf).Distinct().Order().ToList();
        return steps.Select(step => step with { Stage = stages.BinarySearch(PlaceOf(step)) });

        (int Stage, int Depth) PlaceOf(DeployStep step) => (step.Stage, depths.GetValueOrDefault(ServiceOf(step), deepest));
    }

    private static string ServiceOf(DeployStep step) => Instance.ServiceOf(step.Unit);

    /// <summary>Returns the longest chain of <c>After=</c> below each service. No link of a cycle counts, so the loop ends.</summary>
    private Dictionary<string, int> FindDepths(string[] services)
    {
        var depths = services.ToDictionary(service => service, _ => 0, StringComparer.Ordinal);
        var links = services.SelectMany(LinksOf).ToArray();
        for (bool hasGrown = true; hasGrown;)
        {
            hasGrown = false;
            foreach (var (service, needed, length) in links.Where(link => depths[link.Service] < depths[link.Needed] + link.Length))
            {
                depths[service] = depths[needed] + length;
                hasGrown = true;
            }
        }

        return depths;
    }

    private IEnumerable<(string Service, string Needed, int Length)> LinksOf(string service)
    {
        var after = _services[service].SelectMany(job => Dependents.ReadNames(job.Name, new(UnitText.Read(job.Unit.Text)), "After"));
        var earlier = after.Select(Instance.ServiceOf).ToHashSet(StringComparer.Ordinal);
        earlier.RemoveWhere(other => Dependents.NeedsOf(other, NeedsOf).Contains(service));
        return NeedsOf(service).Select(needed => (service, needed, earlier.Contains(needed) ? 1 : 0));
    }

    /// <summary>The instances of a template count as one, because they are deployed together.</summary>
    private ImmutableArray<string> NeedsOf(string service)
    {
        if (!_needs.TryGetValue(service, out var needs))
        {
            var names = _services[service].SelectMany(job => JobStages.NeedsOf(job).Append(job.Requirements.Triggered ?? job.Name));
            _needs[service] = needs = [.. names.Where(planned.ContainsKey).Select(Instance.ServiceOf).Except([service])];
        }

        return needs;
    }
}
