using Coreutil.Fleet.Deployments.Ordering;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// Decides which restarts do not fail a deployment. Many programs end until a service that they need listens, which can be long after the
/// start of that service.
/// </summary>
internal sealed class EarlyRestarts(Deployment deployment, ClusterState state)
{
    /// <summary>The old version may have stopped, so each further restart prolongs the outage of a bad release.</summary>
    private const int MostOfChangedUnit = 10;

    /// <summary>A program that has ended before may only be on its way to the next end, so it must stay up this much longer.</summary>
    private static readonly TimeSpan _proof = TimeSpan.FromSeconds(10);

    /// <summary>Extends an observation after restarts. Each further restart begins it anew.</summary>
    public static RolloutAction.Advance WithProof(RolloutAction.Advance advance, int restarts) =>
        restarts == 0 ? advance : advance with { After = advance.After + _proof, Restarts = restarts };

    /// <param name="isNew">The unit replaces no old version, so it may restart until the timeout.</param>
    public bool AreAllowed(Job job, string? machineId, bool isNew)
    {
        if (job.Requirements.IsOneTime || !Readiness.IsRetried(state, job, machineId))
        {
            return false;
        }

        if (isNew)
        {
            return FindNeeded(job).Any();
        }

        // After its start limit a unit counts from zero again, so that limit ends the wait too.
        var unit = state.StateOf(job, machineId)!.State;
        return unit.Restarts <= MostOfChangedUnit && !unit.Activity.IsDown() && FindNeeded(job).Any(MayNotListenYet);
    }

    public int CountAllowed(Job job, string? machineId, bool isNew) =>
        AreAllowed(job, machineId, isNew) ? state.StateOf(job, machineId)!.State.Restarts : 0;

    private IEnumerable<Job> FindNeeded(Job job)
    {
        var needed = Dependency.UnitsOf(job, DependencyKinds.All).Select(state.Jobs.GetValueOrDefault);
        if (job.Application.Container is not null)
        {
            // A compose file need not name its dependencies, so the database may be the unit that follows.
            needed = needed.Concat(state.Jobs.Values.Where(other => other.Requirements.Peers.Contains(job.Name)));
        }

        return needed.OfType<Job>().Where(other => !other.Requirements.IsOneTime && other.Name != job.Requirements.StandsFor);
    }

    /// <summary>True for a container that this deployment has started, and whose health no check has shown.</summary>
    private bool MayNotListenYet(Job needed)
    {
        if (needed.Application.Container is not { HasCheck: false } || needed.Requirements.Service.Check is not null)
        {
            return false;
        }

        return deployment.Plan.Steps.Take(deployment.Progress.Applied).Any(step => step.Unit == needed.Name);
    }
}
