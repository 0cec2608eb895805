using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;

namespace Coreutil.Fleet.Deployments;

/// <summary>Tells the failure of a start from that of the run before it, whose state stays published until the start begins.</summary>
internal static class StartFailures
{
    /// <param name="allowedRestarts">How often the unit manager may have started the unit again.</param>
    public static OperationReason? Find(ClusterState state, Job job, string? machineId, int allowedRestarts)
    {
        if (state.StateOf(job, machineId) is not { State: var unit } published)
        {
            return null;
        }

        int restarts = unit.Restarts + (unit.SubState == "auto-restart" ? 1 : 0);
        bool keepsEnding = !unit.Activity.IsDown() && restarts > allowedRestarts;
        bool hasResult = job.Application.IsJob || published.Start is StartResult.Done or StartResult.Failed;
        if ((hasResult || keepsEnding) && Readiness.FindFailure(state, job, machineId) is { } failure)
        {
            return new(ReasonCode.UnitFailed, $"{job.Name} {failure}", job.Name, machineId);
        }

        return null;
    }
}
