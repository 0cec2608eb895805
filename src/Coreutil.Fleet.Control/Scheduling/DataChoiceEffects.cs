using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;

namespace Coreutil.Fleet.Scheduling;

/// <summary>What the choice of a copy means for jobs and followers. Each method gets the cluster with the changed records.</summary>
internal static class DataChoiceEffects
{
    public static string? WhyRefused(ClusterState state)
    {
        string? busy =
            FindLeaving(state).Select(unit => RunningJobs.WhyBusy(state, new(unit))).FirstOrDefault(reason => reason is not null);
        return busy is null ? FindLeftBehind(state) : $"{busy}: wait for it, or stop it";
    }

    /// <summary>Returns the units of a rejected copy, which the engine stops at once.</summary>
    public static IEnumerable<string> FindLeaving(ClusterState state)
    {
        var board = new Board(state);
        return state.Jobs.Values.Where(IsLeaving).SelectMany(job => board.GroupOf(job, job.TargetMachine!)).Select(job => job.Name);

        bool IsLeaving(Job job) => job.TargetMachine is { } id && state.HasAgent(id) && DataPull.WhyLeave(job, id, state) is not null;
    }

    /// <summary>
    /// Names a sticky unit that would stay behind while the unit of its <c>MachineOf=</c> leaves, or returns null. The engine does not
    /// take it along, because nobody has given up its own data.
    /// </summary>
    private static string? FindLeftBehind(ClusterState state)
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
                    + $"run {Hint.Of("unload", job.Name)} first. {next}";
            }
        }

        return null;

        bool Leaves(string unit, string machineId) =>
            state.Jobs.TryGetValue(unit, out var job) && job.TargetMachine == machineId
            && DataPull.WhyLeave(job, machineId, state) is not null;
    }
}
