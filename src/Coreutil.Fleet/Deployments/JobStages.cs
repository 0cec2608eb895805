using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Orders a deployment around its jobs: first the units that a job needs, then the job, then the next job with its needs, and all other
/// units last. A job needs the units that it names in <c>After=</c>, in <c>Requires=</c> and its like, or in <c>MachineOf=</c>, also if
/// they are on other machines.
/// </summary>
/// <param name="planned">The jobs of the cluster with their new files.</param>
internal sealed class JobStages(IReadOnlyDictionary<string, Job> planned)
{
    private readonly Dictionary<string, int> _stages = new(StringComparer.Ordinal);
    private readonly HashSet<string> _visited = new(StringComparer.Ordinal);
    private int _stage;

    public IEnumerable<DeployStep> Assign(IReadOnlyList<DeployStep> steps)
    {
        var running = steps.Where(step => step.RunsOnce && planned[step.Unit].Application.IsJob).Select(step => step.Unit).ToHashSet();
        foreach (string job in running.Order(StringComparer.Ordinal))
        {
            Visit(job, running);
        }

        return steps.Select(step => step with { Stage = StageOf(step.Unit) });

        int StageOf(string unit) => running.Contains(unit) ? _stages[unit] : _stages.GetValueOrDefault(Instance.ServiceOf(unit), _stage);
    }

    /// <summary>All instances of a service get the stage of the first one that is needed, because they are replaced together.</summary>
    private void Visit(string name, HashSet<string> running)
    {
        if (!_visited.Add(name) || !planned.TryGetValue(name, out var job))
        {
            return;
        }

        foreach (string needed in NeedsOf(job))
        {
            Visit(needed, running);
        }

        if (running.Contains(name))
        {
            _stages[name] = _stage + 1;
            _stage += 2;
        }
        else
        {
            _stages.TryAdd(job.Service, _stage);
        }
    }

    public static IEnumerable<string> NeedsOf(Job job) =>
        Dependents.ReadNames(job.Name, new UnitFile(UnitText.Read(job.Unit.Text)), "After", "Wants")
            .Concat(job.Requirements.Needs).Concat(job.Requirements.Peers);
}
