using System.Collections.Immutable;
using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Deployments;

/// <summary>The steps that go next, and those that remain. If no step may go, the obstacle says why.</summary>
internal sealed record NextBatch(ImmutableArray<DeployStep> Batch, ImmutableArray<DeployStep> Rest, string? Obstacle);

/// <summary>Chooses one batch of a deployment, in either direction. Instances that are down go first, because they cost nothing.</summary>
internal sealed class BatchChooser(Deployment deployment, ClusterState state)
{
    private readonly DeployPace _pace = deployment.Plan.Pace;
    private readonly StopRule _rule = new(state);
    private readonly StepForecast _forecast = new(state);
    private readonly StepChanges _changes = new(deployment, state);
    private readonly HashSet<string> _created = [.. deployment.Plan.Steps.Where(step => step.From is null).Select(step => step.Unit)];

    // Each chosen step as the plan has it, and with the units that must recover from it.
    private readonly OrderedDictionary<DeployStep, DeployStep> _chosen = new(ReferenceEqualityComparer.Instance);
    private readonly List<Instance> _stops = [];
    private string? _obstacle;

    /// <param name="open">The steps that are still to do, in the order of the direction.</param>
    public NextBatch Choose(ImmutableArray<DeployStep> open)
    {
        if (deployment.IsRestoring)
        {
            TakeRenamed(open);
        }

        if (deployment.IsRestoring && _chosen.Count == 0)
        {
            TakeUrgent(open);
        }

        if (_chosen.Count == 0)
        {
            TakeLikeFirst(open);
        }

        return new([.. _chosen.Values], open.RemoveAll(_chosen.ContainsKey), _chosen.Count == 0 ? _obstacle : null);
    }

    /// <summary>
    /// Takes the steps that a restore moves forward: all broken instances at once, and before any unit the units that it needs. If those
    /// may not stop, the dependencies give way, because the unit that waits for them may be the obstacle.
    /// </summary>
    private void TakeUrgent(ImmutableArray<DeployStep> open)
    {
        var changing = open.Where(_changes.Changes).ToList();
        var broken = changing.FindAll(IsDown);
        var order = new RestoreOrder([.. changing.Where(step => step.From is not null && !_changes.IsIdle(step))], state);
        Take(broken.Where(step => order.Before(step).All(IsDown)), most: open.Length);
        if (_chosen.Count > 0)
        {
            return;
        }

        var next = broken.FirstOrDefault(open[0]);
        if (!_changes.IsIdle(next) && order.Before(next) is [_, ..] needed)
        {
            TakeLikeFirst([.. needed]);
        }

        if (_chosen.Count == 0)
        {
            Take(broken, most: open.Length);
        }
    }

    /// <summary>
    /// A restore undoes renames first, because the old files of the other units need the old names. It takes one instance of each service,
    /// together with the further new instances, which may use the same data.
    /// </summary>
    private void TakeRenamed(ImmutableArray<DeployStep> open)
    {
        foreach (var service in open.Where(step => step.From is null).GroupBy(step => Instance.ServiceOf(step.Unit)))
        {
            if (service.Where(step => step.Renames is not null).MaxBy(IsDown) is { } rename)
            {
                Take(service.Where(step => step.Renames is null).Append(rename), most: open.Length);
            }
        }
    }

    /// <summary>Other new units may need a renamed one or use its data, so they do not begin without a rename that has to wait.</summary>
    private void TakeNew(DeployStep[] steps)
    {
        Take(steps, most: steps.Length);
        if (steps.Any(step => step.Renames is not null && !_chosen.ContainsKey(step)))
        {
            foreach (var step in steps.Where(step => step.Renames is null))
            {
                _chosen.Remove(step);
            }
        }
    }

    private void TakeLikeFirst(ImmutableArray<DeployStep> open)
    {
        var first = open[0];
        if (_changes.IsIdle(first))
        {
            Take(open.TakeWhile(_changes.IsIdle), most: open.Length);
        }
        else if (first.From is null)
        {
            // New units begin together, because they may need each other.
            TakeNew([.. open.TakeWhile(step => step.From is null && step.Stage == first.Stage)]);
        }
        else if (IsLastOfGlobal(first))
        {
            Take([first], most: 1);
        }
        else
        {
            string service = Instance.ServiceOf(first.Unit);
            var instances = open.Where(step => Instance.ServiceOf(step.Unit) == service && step.From is not null);
            var running = instances.Where(step => !_changes.IsIdle(step) && !IsLastOfGlobal(step));
            var isPrimary = running.ToLookup(step => Primaries.Is(state, new(step.Unit, step.Machine)));
            var next = isPrimary.Contains(false) ? isPrimary[false] : isPrimary[true];
            Take(next.OrderBy(step => !IsDown(step)), most: Math.Min(_pace.Batch, _pace.MaxUnavailable));
        }
    }

    private void Take(IEnumerable<DeployStep> candidates, int most)
    {
        foreach (var step in candidates.TakeWhile(_ => _chosen.Count < most))
        {
            var effect = _changes.Foresee(step, _forecast);

            // A restore destroys the units that the deployment has created, so their instances are not wanted. Nor are extra ones.
            var stops = effect.Stops.Where(instance => !(deployment.IsRestoring && _created.Contains(instance.Unit)))
                .Where(instance => state.Jobs.GetValueOrDefault(instance.Unit)?.IsExtra != true).ToArray();
            string? obstacle = FindLoss(effect) ?? _rule.WhyBusy(effect.Stops) ?? WhyTimerStays(step);
            bool goesBack = deployment.IsRestoring || deployment.Plan.Undoes is not null;
            obstacle ??= stops.Length == 0 ? null : _rule.WhyNot([.. _stops, .. stops], _pace.MaxUnavailable, goesBack);
            if (obstacle is null)
            {
                _stops.AddRange(stops.Where(instance => !Readiness.IsDown(state, instance)));
                _chosen[step] = NoteHealthy(step, effect);
            }
            else
            {
                _forecast.Undo(effect);
                _obstacle ??= obstacle;
            }
        }
    }

    /// <summary>A run without its timer would lose its result, and after a halt nothing would show that it is a job.</summary>
    private string? WhyTimerStays(DeployStep step) =>
        _changes.WantedFile(step) is null && state.Jobs.GetValueOrDefault(step.Unit)?.Requirements.Triggered is { } service
            ? RunningJobs.WhyBusy(state, new(service))
            : null;

    /// <summary>A restore gives a broken instance its old file even if no machine fits that file at present.</summary>
    private string? FindLoss(StepEffect effect) =>
        deployment.IsRestoring && effect.Homeless.TrueForAll(instance => Readiness.IsDown(state, instance)) ? null : effect.Loss;

    /// <summary>
    /// Records which units must be healthy after the step. The old file must work only where it did before the deployment, so a restore
    /// keeps that record for the step's own unit. A unit that is down only for a restart counts as it was before that.
    /// </summary>
    private DeployStep NoteHealthy(DeployStep step, StepEffect effect)
    {
        var restarting = state.Restarts.Where(restart => restart.IsUnderWay && (step.Machine is null || restart.Machine == step.Machine))
            .SelectMany(restart => restart.Healthy);
        ImmutableArray<string> healthy = [.. effect.FindHealthy(state).Union(step.Healthy.Append(step.Unit).Intersect(restarting))];
        if (deployment.IsRestoring)
        {
            healthy = [.. step.Healthy.Union(healthy.Remove(step.Unit))];
        }

        bool needsPrimary = !step.NeedsPrimary && Primaries.HasClients(state, new(step.Unit, step.Machine))
            && state.FindFile(step.To) is { } file && SurgePlan.After(step, file).Requirements.Service.HasPrimary;
        step = needsPrimary ? step with { NeedsPrimary = true } : step;
        return healthy.ToHashSet().SetEquals(step.Healthy) ? step : step with { Healthy = healthy };
    }

    private bool IsDown(DeployStep step) => !IsLastOfGlobal(step) && Readiness.IsDown(state, new(step.Unit, step.Machine));

    private bool IsLastOfGlobal(DeployStep step) => step.Machine is null && state.Jobs.GetValueOrDefault(step.Unit) is { IsGlobal: true };
}
