using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Deployments;

/// <summary>
/// A launched unit that does not do its work. This is the one test of the final state: the engine ends a deployment with it, and fleetctl
/// each other command that waits. A unit that a user has stopped is none, and neither is one that only waits for such a unit.
/// </summary>
/// <param name="Machine">Null if the unit has none.</param>
/// <param name="Trouble">Continues a sentence that begins with the unit's name.</param>
/// <param name="Advice">The next step.</param>
public sealed record Shortfall(string Unit, string Trouble, string Advice, string? Machine = null)
{
    /// <summary>False while the unit may still become healthy by itself.</summary>
    internal bool IsFinal { get; init; }

    /// <summary>Returns those for which no further wait is of use.</summary>
    public static Shortfall[] FindAll(ClusterState state)
    {
        var board = new Board(state);
        var launched = state.Jobs.Values.Where(job => job is { TargetState: TargetState.Launched, IsExtra: false });
        return [.. Find(launched.Where(job => !UnitName.IsTemplate(job.Name)), state, board).Where(one => one.IsFinal || IsLost(one))];

        bool IsLost(Shortfall one) => one.Machine is { } machineId && !state.Machines.ContainsKey(machineId);
    }

    internal static IEnumerable<Shortfall> Find(IEnumerable<Job> jobs, ClusterState state, Board board)
    {
        var placed = state.Jobs.Values.Where(job => job.TargetMachine is not null).Select(job => job.Service).ToHashSet();
        foreach (var job in jobs)
        {
            if (OfIdleTrigger(job, state) is { } idle)
            {
                yield return idle;
                continue;
            }

            // As in a step, an instance for which no machine fits is excused if its service runs.
            bool hasNoPlace = Schedule.HasNoPlace(job, state, board);
            var machines = hasNoPlace && placed.Contains(job.Service) ? [] : board.MachinesOf(job).DefaultIfEmpty();
            foreach (var shortfall in machines.Select(id => Of(job, id, state, hasNoPlace)).OfType<Shortfall>())
            {
                yield return shortfall;
            }
        }
    }

    /// <summary>Returns null unless the unit is a launched timer, socket or path whose service is not even loaded.</summary>
    internal static Shortfall? OfIdleTrigger(Job job, ClusterState state)
    {
        if (job.TargetState != TargetState.Launched || Ties.ServiceOf(job, state.Jobs) is not { TargetState: TargetState.Inactive } service)
        {
            return null;
        }

        string advice = $"run {Hint.Of("load", service.Name)}, or {Hint.Of("stop", job.Name)}";
        return new(job.Name, $"can start nothing, because {service.Name} is unloaded", advice) { IsFinal = true };
    }

    private static Shortfall? Of(Job job, string? machineId, ClusterState state, bool hasNoPlace)
    {
        if (Readiness.FindTrouble(state, job, machineId) is not { } trouble)
        {
            return null;
        }

        if (Readiness.IsLeftBehind(state, Instance.Of(job, machineId)) || Readiness.HasFinished(state, job, machineId))
        {
            return null;
        }

        bool isChanging = state.Restarts.Any(restart => restart.Units.Contains(job.Name)) || state.Move?.Units.Contains(job.Name) == true;
        bool isUp = state.StateOf(job, machineId)?.State.Activity.IsUp() == true;
        bool hasFailed = !isChanging && !isUp && Readiness.FindFailure(state, job, machineId) is not null;
        bool canRestart = machineId is not null && state.HasAgent(machineId);
        string explanation = $"see {Hint.Of("why", job.Name)}";
        string advice = canRestart ? $"{explanation}, or restart it" : explanation;
        return new(job.Name, trouble, advice, machineId) { IsFinal = hasNoPlace || hasFailed };
    }
}
