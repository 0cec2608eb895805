using System.Collections.Immutable;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Units;
using Coreutil.Units;

namespace Coreutil.Supervisor.Supervision;

/// <summary>Settles the units after each step of the loop: jobs end, other units react to changes, clients are informed, and new jobs begin.</summary>
public sealed partial class UnitSupervisor
{
    private void Settle()
    {
        bool isChanged = false;
        for (bool hasMoved = true; hasMoved;)
        {
            // A job ends before other units see the state that ended it. The next job begins after all units have seen the state.
            hasMoved = _jobs.TryEndAny();
            isChanged |= NoteChanges();
            hasMoved |= !_brake.IsOn && _jobs.TryBeginOne();
        }

        _brake.EndStep();
        _host.Processes.Forget();
        if (_jobs.All.Count == 0)
        {
            _host.Idle.Open();
        }

        if (_toCollect.Count > 0)
        {
            Collect();
            SaveChanged();
        }

        if (isChanged)
        {
            _feed.Advance();
        }
    }

    private bool NoteChanges()
    {
        bool isAny = false;
        while (_touched.TryDequeue(out var unit))
        {
            if (Units.Has(unit))
            {
                isAny |= TryNoteChange(unit);
                _memories.Note([unit]);
            }
        }

        SaveChanged();
        return isAny;
    }

    private bool TryNoteChange(SupervisedUnit unit)
    {
        var before = unit.Seen;
        var now = new SeenState(unit.State, unit.IsIdle, unit.Refusals);
        if (unit.Passages.Count == 0 && before?.State != now.State)
        {
            unit.Passages.Enqueue(now.State);
        }

        bool hasPassed = unit.Passages.Count > 0;
        bool hasLeft = false;
        while (unit.Passages.TryDequeue(out var passed))
        {
            hasLeft |= passed.Activity is Activity.Inactive or Activity.Failed or Activity.Deactivating;
            _feed.Tell(new UnitRow(unit.Name, passed.LoadState, passed.ActiveState, passed.SubState, unit.Definition.Description));
        }

        if (before == now && !hasPassed)
        {
            return false;
        }

        unit.Seen = now;
        unit.NoteChange(wasIdle: before?.IsIdle ?? true);
        foreach (var trigger in before is null ? [] : Units.TriggersOf(unit))
        {
            trigger.OnTriggeredChanged(unit);
        }

        bool hasEndedByItself = hasLeft && !unit.IsStopAsked && !unit.IsWaitingToRestart && before?.State.Activity is Activity.Active or Activity.Activating or Activity.Reloading;
        bool wasRefused = before is not null && before.Refusals != now.Refusals;
        React(unit, new UnitChange(unit.Name, before?.State.Activity, now.State.Activity, hasEndedByItself, wasRefused));

        // The process of the service has its own copy of the connection, or it will never start.
        if (unit is ProcessUnit { MainPid: not null } || (before is not null && unit.IsIdle))
        {
            foreach (var socket in Units.Sockets)
            {
                socket.ReleaseConnection(unit.Name);
            }
        }

        return true;
    }

    private void React(SupervisedUnit unit, UnitChange change)
    {
        if (change.Before is not null && unit.IsIdle)
        {
            unit.HasStartedOthers = false;
            _toCollect.Add(unit);
        }

        foreach (var reaction in _reactions.To(change))
        {
            if (reaction.Setting is { } setting)
            {
                StartOutcomes(unit, reaction.Units, setting);
            }
            else
            {
                Units.EnqueueAll(reaction.Units, reaction.Kind);
            }
        }
    }

    private void OnJobEnded(SupervisedUnit unit)
    {
        _brake.CountEndedJob(unit);
        _toCollect.Add(unit);
        foreach (var trigger in Units.TriggersOf(unit))
        {
            trigger.OnTriggeredJobEnded(unit);
        }
    }

    private void StartOutcomes(SupervisedUnit unit, ImmutableArray<string> names, string setting)
    {
        unit.HasStartedOthers = names.Length > 0;
        if (unit.HasStartedOthers)
        {
            Report(unit, $"{unit.Name}: Triggering {setting}= dependencies.", Priorities.Information);
            Units.EnqueueAll(names, JobKind.Start);
        }
    }

    /// <summary>Resets the units that systemd would drop from memory now.</summary>
    private void Collect()
    {
        var ended = _toCollect.ToArray();
        _toCollect.Clear();
        foreach (var unit in Units.Unreferenced(ended))
        {
            unit.Collect();
            _memories.Note([unit]);

            // The unit has no file any more, or it served one connection. No client will ask for it again.
            if (unit.State.Loading == LoadStatus.NotFound || Units.Sockets.Any(socket => socket.HasInstance(unit.Name)))
            {
                Drop(unit.Name);
            }
        }
    }
}
