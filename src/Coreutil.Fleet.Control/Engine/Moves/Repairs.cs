using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Reservations;
using Coreutil.Fleet.Scheduling;
using Coreutil.Units;

namespace Coreutil.Fleet.Engine.Moves;

/// <summary>
/// Decides whether a unit leaves its machine because of <c>MoveAfterRestarts=</c>, or because it cannot get its downloads there.
/// A move helps only if the machine is the cause. So a unit stays while its service fails on the other machines too, never returns to a
/// machine that it has left, and moves at most three times. The registry forgets these machines a day after the last move, or with the
/// next file.
/// </summary>
internal static class Repairs
{
    private const int MostMoves = 3;
    private static readonly TimeSpan _secondPause = TimeSpan.FromMinutes(1);

    /// <summary>True if the unit has used up its restarts, if the unit manager has given up on it, or if it cannot be loaded.</summary>
    public static bool KeepsFailing(ClusterState state, Job job)
    {
        if (job is not { TargetState: not TargetState.Inactive, TargetMachine: { } machineId } || !state.HasAgent(machineId))
        {
            return false;
        }

        if (state.StateOf(job, machineId) is { } published)
        {
            return job is { TargetState: TargetState.Launched, Application.MoveAfterRestarts: { } most }
                && (published.Failures >= most || published.State.Activity == Activity.Failed);
        }

        return job.Application.HasDownloads && state.NoteOf(job, machineId) is { HasFailed: true };
    }

    /// <summary>Returns for how long the unit must have kept failing. The first attempt is not held back.</summary>
    public static TimeSpan PauseOf(Job job)
    {
        bool hasTried = job.Repairs?.Hash == job.Unit.Hash;
        return hasTried ? _secondPause * (1 << Math.Max(0, LeftBy(job).Length - 1)) : TimeSpan.Zero;
    }

    /// <summary>Returns the record that a move of the unit needs first.</summary>
    public static RepairRecord RecordOf(Job job) => new(job.Unit.Hash, [.. LeftBy(job), job.TargetMachine!]);

    /// <summary>Returns the move of a unit that keeps failing, or else the reason why it stays at present.</summary>
    public static (Move? Move, string? Reason) Plan(ClusterState state, Job job)
    {
        if (WhyUseless(state, job) is { } useless)
        {
            return (null, useless);
        }

        string from = job.TargetMachine!;
        var planner = new MovePlanner(state);
        var group = planner.Board.GroupsOn(from).First(members => members.Any(member => member.Name == job.Name));
        if ((planner.WhyFixed(group) ?? planner.WhyBusy(group) ?? WhyBusy(group, state)) is { } hindrance)
        {
            return (null, hindrance);
        }

        bool mayTryAny = job.Application.MoveAfterRestarts is not null;
        var to = planner.Choose(group, machine => IsNew(machine.Id) && HasDownloads(machine.Id));
        to ??= mayTryAny ? planner.Choose(group, machine => IsNew(machine.Id)) : null;
        if (to is null)
        {
            return (null, mayTryAny ? "no machine fits where it has not failed already" : "no machine fits that has its downloads");
        }

        // The unit need not recover on the new machine, because the way back would lead to the one where it has failed.
        var move = planner.Apply(group, from, to.Id, StopLimits.Default);
        move = move with { Healthy = move.Healthy.Remove(job.Name), IsDrain = false, IsRepair = true };
        return MoveStages.WhyNot(move, state, new(state)) is { } obstacle ? (null, obstacle) : (move, null);

        bool IsNew(string machineId) => machineId != from && !LeftBy(job).Contains(machineId);

        // Only a unit that is not loaded has a reason to join its like.
        bool HasDownloads(string machineId) => state.StateOf(job, from) is null && planner.Board.UnitsOn(machineId)
            .Where(other => !other.HasRun && state.StateOf(other, machineId) is not null)
            .Where(other => other.Application.Image?.OwnTag == job.Application.Image?.OwnTag)
            .Any(other => other.Application.Fetches.SequenceEqual(job.Application.Fetches));
    }

    /// <summary>Returns the part that the repair plays for a unit, or null.</summary>
    public static string? Explain(ClusterState state, Job job)
    {
        if (!KeepsFailing(state, job) || Readiness.IsHealthy(state, job) || state.Move?.Units.Contains(job.Name) == true)
        {
            return null;
        }

        return Plan(state, job).Reason is { } reason ? $"it keeps failing, and stays because {reason}" : "it keeps failing, and will move";
    }

    private static string[] LeftBy(Job job) =>
        job.Repairs is { } record && record.Hash == job.Unit.Hash ? [.. record.Left.Where(id => id != job.TargetMachine)] : [];

    private static string? WhyUseless(ClusterState state, Job job)
    {
        if (LeftBy(job).Length >= MostMoves)
        {
            return $"it has failed on {MostMoves} other machines";
        }

        Job[] others =
        [
            .. state.Jobs.Values.Where(other => other.Service == job.Service && other.TargetState == TargetState.Launched)
                .Where(other => other.TargetMachine is { } machineId && machineId != job.TargetMachine && state.HasAgent(machineId)),
        ];
        return others.Length > 0 && !others.Any(IsWell) ? "the instances on the other machines fail too" : null;

        // An instance that crashes again and again is healthy in between.
        bool IsWell(Job other) => Readiness.IsHealthy(state, other) && state.StateOf(other, other.TargetMachine)?.Failures == 0;
    }

    private static string? WhyBusy(ImmutableArray<Job> group, ClusterState state) => state switch
    {
        _ when Conflicts.FindHolder(group.Select(job => job.Name), state) is { } holder => $"{holder.Title} is under way",
        { Move: not null } => "another unit is being moved",
        { IsSettling: true } => "the registry has lost its data",
        _ => null,
    };
}
