using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api;

/// <summary>What the choice of a copy means for deployments and jobs.</summary>
internal static class DataChoiceEffects
{
    /// <summary>The engine stops the units of a rejected copy at once. Returns the work that this would cut off, or null.</summary>
    /// <param name="state">The cluster with the changed records.</param>
    public static string? FindInterrupted(ClusterState state)
    {
        var board = new Board(state);
        var leaving = state.Jobs.Values.Where(IsLeaving).SelectMany(job => board.GroupOf(job, job.TargetMachine!));
        foreach (var job in leaving)
        {
            if (state.Deployment?.Plan.Steps.Any(step => step.Unit == job.Name) == true)
            {
                return OperationRules.WhyBusy(state);
            }

            if (Readiness.WhyBusy(state, new(job.Name)) is { } busy)
            {
                return $"{busy}: wait for it, or stop it";
            }
        }

        return null;

        bool IsLeaving(Job job) => job.TargetMachine is { } id && state.HasAgent(id) && DataPull.WhyLeave(job, id, state) is not null;
    }
}
