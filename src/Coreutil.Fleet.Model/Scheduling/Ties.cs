using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Scheduling;

/// <summary>
/// Keeps a timer, socket or path on the machine of its service. Neither of the two leads, because either may have the rules that choose
/// the machine: the first one gets a machine where both fit, and the other one follows. A tie never moves a unit whose partner has a
/// machine, so units that an earlier release has placed apart stay until one of them is placed again.
/// </summary>
public static class Ties
{
    public const string WhyNoTriggerStartsAJob =
        "with Once=true it runs once in all, and no timer, socket or path can start it: write Once=true into the timer";

    /// <summary>Returns the service of the cluster that a trigger starts, unless their own rules keep them apart.</summary>
    public static Job? ServiceOf(Job trigger, IReadOnlyDictionary<string, Job> jobs)
    {
        if (trigger.Requirements.Triggered is not { } name || jobs.GetValueOrDefault(name) is not { } service || name == trigger.Name)
        {
            return null;
        }

        bool isOpposed = Placement.IsConflict(trigger, service)
            || Placement.IsReplacedBy(trigger, service) || Placement.IsReplacedBy(service, trigger);
        return isOpposed ? null : service;
    }

    /// <summary>Returns why a partner keeps the job from this machine, or null.</summary>
    public static string? FindObstacle(Job job, MachineState machine, Board board) => FindElsewhere(job, machine.Id, board) ?? (
        from partner in board.PartnersOf(job)
        where board.MachineOf(partner) is null
        let obstacle = FindOwnObstacle(partner, job, machine, board)
        where obstacle is not null
        select $"it stays with {partner.Name}, which cannot run here: {obstacle}").FirstOrDefault();

    /// <summary>Names a partner that is on another machine, or returns null.</summary>
    public static string? FindElsewhere(Job job, string machineId, Board board) => (
        from partner in board.PartnersOf(job).Concat(FindFellows(job, board))
        let there = board.MachineOf(partner)
        where there is not null && there != machineId
        select $"it stays with {partner.Name}, which is on Machine({there})").FirstOrDefault();

    /// <summary>Returns why a trigger must make way, because its service waits for a machine and only another one takes both.</summary>
    public static string? WhyLeave(Job job, MachineState machine, ClusterState state, Board board)
    {
        var service = job.Requirements.Triggered is not null && board.PartnersOf(job) is [var first, ..] ? first : null;
        if (service is null || board.MachineOf(service) is not null)
        {
            return null;
        }

        if (FindFellows(job, board).FirstOrDefault(IsJoinable) is { } fellow)
        {
            return $"it starts {service.Name}, as {fellow.Name} does on another machine";
        }

        var data = new DataPull(service, state, board);
        if (TakesService(machine))
        {
            return null;
        }

        bool hasOther = state.Machines.Values
            .Any(other => state.TakesUnits(other.Id) && board.On(other.Id).FindObstacle(job) is null && TakesService(other));
        return hasOther ? $"it stays with {service.Name}, which needs another machine" : null;

        bool IsJoinable(Job other) => other.CreatedIndex < job.CreatedIndex && board.MachineOf(other) is { } there && there != machine.Id
            && state.TakesUnits(there) && board.On(there).FindObstacle(job) is null;

        bool TakesService(MachineState one) => (FindOwnObstacle(service, job, one, board) ?? data.FindObstacle(one.Id)) is null;
    }

    /// <summary>Returns the service that a trigger must not start without, if that service is a job or is not on the machine.</summary>
    public static Job? FindAbsentService(Job job, string machineId, ClusterState state, Board board)
    {
        if (job.TargetState != TargetState.Launched || ServiceOf(job, state.Jobs) is not { } service)
        {
            return null;
        }

        // The host may have a service of this name too.
        bool wasPlacedApart = job.LaunchedOn == machineId && service.TargetMachine is not null;
        bool isThere = wasPlacedApart || board.On(machineId).Has(service.Name);
        return isThere && !service.Application.IsJob ? null : service;
    }

    /// <summary>Returns the other triggers of a trigger's service while that waits. It can follow them only to one machine.</summary>
    private static IEnumerable<Job> FindFellows(Job job, Board board)
    {
        if (job.Requirements.Triggered is null || board.PartnersOf(job) is not [{ IsGlobal: false } service, ..])
        {
            return [];
        }

        bool isWaiting = board.MachineOf(service) is null;
        return isWaiting ? board.PartnersOf(service).Where(other => other.Name != job.Name) : [];
    }

    /// <summary>Peers that have no machine do not count, because they may be waiting for the job.</summary>
    private static string? FindOwnObstacle(Job partner, Job job, MachineState machine, Board board)
    {
        var peers = partner.Requirements.Peers;
        var placed = peers.Except(peers.Where(peer => peer == job.Name || !board.IsPlaced(peer)));
        return board.On(machine.Id).FindObstacle(partner with { Requirements = partner.Requirements with { Peers = placed } });
    }
}
