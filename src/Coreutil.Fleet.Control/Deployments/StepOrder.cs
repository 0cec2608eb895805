using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Finds an order in which each step of a deployment can be taken: it leaves no unit without a machine, and does not stop too many
/// instances of a service together. The order differs from the preferred one only where a step needs a later one first.
/// </summary>
/// <param name="planned">The jobs with their new files.</param>
/// <param name="removed">The units that go after the last step.</param>
internal sealed class StepOrder(
    ClusterState state, IReadOnlyDictionary<string, Job> planned, IReadOnlySet<string> removed, int maxUnavailable)
{
    private readonly StopRule _rule = new(state);
    private readonly StepForecast _forecast = new(state);
    private readonly List<DeployStep> _ordered = [];
    private readonly Dictionary<DeployStep, string> _obstacles = new(ReferenceEqualityComparer.Instance);

    public (ImmutableArray<DeployStep> Steps, string? Refusal) Find(IEnumerable<DeployStep> preferred)
    {
        var services = new LinkedList<List<DeployStep>>(preferred
            .GroupBy(step => (Instance.ServiceOf(step.Unit), IsNew: step.From is null, IsIdle: step.Target == TargetState.Inactive))
            .Select(steps => steps.ToList()));
        while (services.First?.Value is { } first)
        {
            // Other steps may rely on a command such as a migration, and it may rely on them. So no step overtakes it, and it overtakes
            // none.
            var candidates = HasCommand(first) ? [first] : services.TakeWhile(steps => !HasCommand(steps));
            if (candidates.FirstOrDefault(TakePossible) is not { } open)
            {
                return ([], $"{first[0].Unit}: in every order of the steps, {_obstacles[first[0]]}");
            }

            if (open.Count == 0)
            {
                services.Remove(open);
            }
        }

        var end = _forecast.End(_ordered);
        return (end.Loss ?? _rule.WhyNever(end.Stops, maxUnavailable)) is { } obstacle
            ? ([], $"without Sticky=true, {obstacle}")
            : ([.. _ordered], null);
    }

    private static bool HasCommand(List<DeployStep> steps) => steps.Exists(step => step.RunsOnce);

    /// <summary>Moves the steps that can be taken now from the list to the order. Returns false if there is none.</summary>
    private bool TakePossible(List<DeployStep> open)
    {
        var held = new List<DeployStep>();
        foreach (var step in open)
        {
            bool waitsForItsMachines = step.Machine is null && held.Exists(other => other.Unit == step.Unit);
            if (waitsForItsMachines || !TryTake(step))
            {
                held.Add(step);
            }
        }

        bool hasTaken = held.Count < open.Count;
        open.Clear();
        open.AddRange(held);
        return hasTaken;
    }

    private bool TryTake(DeployStep step)
    {
        var effect = step.IsCheck ? new() : _forecast.Apply(step, planned[step.Unit]);
        if ((effect.Loss ?? _rule.WhyNever(effect.Stops, maxUnavailable)) is { } obstacle)
        {
            _forecast.Undo(effect);
            _obstacles[step] = obstacle + Forecast.AdviseRemoval(effect.Homeless.Select(one => one.Unit).FirstOrDefault(), removed);
            return false;
        }

        _ordered.Add(step with { Healthy = effect.FindHealthy(state) });
        return true;
    }
}
