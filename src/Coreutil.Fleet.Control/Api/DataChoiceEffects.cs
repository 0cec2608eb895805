using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api;

/// <summary>What the choice of a copy means for deployments, jobs and followers.</summary>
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

    /// <summary>
    /// Names a sticky unit that would stay behind while the unit of its <c>MachineOf=</c> leaves, or returns null. The engine does not
    /// take it along, because nobody has given up its own data.
    /// </summary>
    /// <param name="state">The cluster with the changed records.</param>
    public static string? FindLeftBehind(ClusterState state)
    {
        foreach (var job in state.Jobs.Values)
        {
            if (job is not { Requirements.IsSticky: true, TargetState: not TargetState.Inactive, TargetMachine: { } machineId })
            {
                continue;
            }

            var peers = Dependents.Of(job.Name, name => state.Jobs.GetValueOrDefault(name)?.Requirements.Peers ?? []);
            if (peers.FirstOrDefault(name => Leaves(name, machineId)) is { } peer && !Leaves(job.Name, machineId))
            {
                string next = job.Requirements.IsStrict
                    ? "Afterwards choose its data with 'fleetctl data use' too, and start it again"
                    : "Afterwards start it again";
                return $"{job.Name} follows {peer}, but {job.Requirements.StickySetting} keeps it on {DataTexts.Label(machineId, state)}: "
                    + $"run 'fleetctl unload {job.Name}' first. {next}";
            }
        }

        return null;

        bool Leaves(string unit, string machineId) =>
            state.Jobs.TryGetValue(unit, out var job) && job.TargetMachine == machineId
            && DataPull.WhyLeave(job, machineId, state) is not null;
    }
}
