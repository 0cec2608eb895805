using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Units;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Jobs;

/// <summary>Tells fleetd why a unit is down.</summary>
internal static class UnitEnds
{
    public static UnitEnd Of(UnitTable units, string name)
    {
        if (units.Find(name) is not { } unit)
        {
            return UnitEnd.Unknown;
        }

        var dependencies = unit.Definition.Dependencies;
        var cause = units.JobOf(name) is null ? CauseOf(unit) : EndCause.Pending;
        return new(cause, [.. dependencies.Referred.Where(dependencies.FollowsStopOf)], RestartsAlways(unit))
        {
            Awaited = units.AwaitedBy(name),
        };
    }

    /// <summary>Records the causes of a transaction's stops, before its jobs are queued. An earlier stop keeps its cause.</summary>
    public static void NoteStops(UnitTable units, string[] stopped)
    {
        foreach (var unit in stopped.Select(units.Find).OfType<SupervisedUnit>())
        {
            bool isStopped = units.JobOf(unit.Name) is { } job ? job.Kind == JobKind.Stop : unit.IsIdle;
            if (isStopped)
            {
                continue;
            }

            var dependencies = unit.Definition.Dependencies;
            bool followsStop = dependencies.Referred.Where(dependencies.FollowsStopOf).Any(stopped.Contains);
            bool followsEnd = dependencies.Referred.Where(dependencies.FollowsEndOf).Any(IsGone);
            unit.LastEnd = followsStop || followsEnd ? EndCause.Dependency : EndCause.Stopped;
        }

        bool IsGone(string name) => !units.TryGet(name, out var other) || !other.IsActive;
    }

    /// <summary>A cancelled start keeps the cause of the stop that has replaced it.</summary>
    public static void NoteStart(SupervisedUnit unit, JobResult result) => unit.LastEnd = result switch
    {
        JobResult.Canceled => unit.LastEnd,
        JobResult.Dependency => EndCause.Dependency,
        JobResult.Failed or JobResult.Timeout => EndCause.StartFailed,
        _ => EndCause.Other,
    };

    private static EndCause CauseOf(SupervisedUnit unit)
    {
        if (!unit.IsIdle)
        {
            return unit.IsActive ? EndCause.None : EndCause.Pending;
        }

        if (unit.BelongsToHost)
        {
            return EndCause.Stopped;
        }

        if (unit.LastEnd != EndCause.StartFailed)
        {
            return unit.LastEnd;
        }

        bool isRestartPrevented = RestartsAlways(unit) && unit is { IsStartLimitHit: false, State.Activity: Activity.Failed };
        bool hasOwnLimit = StartLimitSettings.AreIn([unit.Definition.Path ?? "", .. unit.Definition.DropIns]);
        return isRestartPrevented || hasOwnLimit ? EndCause.OwnLimit : EndCause.StartFailed;
    }

    private static bool RestartsAlways(SupervisedUnit unit) => unit.Definition.Service.Restart == RestartMode.Always;
}
