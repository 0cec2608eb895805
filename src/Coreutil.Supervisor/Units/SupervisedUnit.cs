using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.State;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Supervisor.Units;

/// <summary>The result of an attempt to start a unit.</summary>
public enum StartOutcome
{
    Started,

    /// <summary>The unit is stopping, or it waits for its own restart.</summary>
    NotYet,

    /// <summary>A condition is not met. The unit was not started, and this is not a failure.</summary>
    Skipped,
    AssertFailed,
    Refused,

    /// <summary>A unit that this one is bound to (BindsTo=) is not active.</summary>
    DependencyMissing,

    /// <summary>This host cannot run units of this type.</summary>
    Unsupported,
}

/// <summary>The state of a unit that was reported to the other units last.</summary>
/// <param name="State">The state.</param>
/// <param name="IsIdle">True if the unit was down.</param>
/// <param name="Refusals">The number of refused starts.</param>
public sealed record SeenState(UnitState State, bool IsIdle, int Refusals);

/// <summary>A unit of any type that the supervisor manages. Used only on the supervisor's loop.</summary>
public abstract class SupervisedUnit(UnitDefinition definition)
{
    private readonly StartLimit _limit = new();

    public UnitDefinition Definition { get; private set; } = definition;

    public string Name => Definition.Name;

    public abstract UnitState State { get; }

    /// <summary>Null until the first state was reported.</summary>
    public SeenState? Seen { get; set; }

    /// <summary>The states that the unit passed through and that were not reported yet. Clients that follow every step get each of them.</summary>
    public Queue<UnitState> Passages { get; } = new();

    public virtual ServiceResult Result => ServiceResult.Success;

    public bool IsActive => State.Activity.IsUp();

    /// <summary>True if the unit is inactive or failed, and does not wait for a restart.</summary>
    public bool IsIdle => State.Activity.IsDown();

    public virtual bool HasLeftOvers => false;

    public virtual bool IsWaitingToRestart => false;

    public virtual bool CanReload => false;

    public virtual bool HasReloadFailed => false;

    /// <summary>True if the host starts and stops the unit, not unitd.</summary>
    public virtual bool BelongsToHost => false;

    public virtual bool IsSupported => true;

    /// <summary>The result of a start job that finds the unit inactive afterwards. Null means that the job still waits for the unit.</summary>
    public virtual JobResult? StartedWhileDown => JobResult.Done;

    /// <summary>The result of the last start job. It outlasts <see cref="Collect"/>, because fleetd asks for it later.</summary>
    public StartResult LastStart { get; set; }

    /// <summary>True if a condition has skipped the last start job. It outlasts <see cref="Collect"/> too.</summary>
    public bool WasSkipped { get; set; }

    /// <summary>What the last job says about why the unit is down. It also outlasts <see cref="Collect"/>.</summary>
    public EndCause LastEnd { get; set; }

    /// <summary>True if the last start was refused because of too many starts.</summary>
    public bool IsStartLimitHit { get; private set; }

    /// <summary>The number of refused starts. A new refusal must be reported even if the unit's state did not change.</summary>
    public int Refusals { get; private set; }

    /// <summary>
    /// The time when the unit last left the inactive states. <see cref="LastInactive"/> is the time when it last entered them. The supervisor sets both.
    /// </summary>
    public DateTimeOffset? LastActive { get; private set; }

    public DateTimeOffset? LastInactive { get; private set; }

    public UnitTimes Times { get; private set; } = new();

    /// <summary>Null before the first start that checked the conditions.</summary>
    public bool? ConditionResult { get; private set; }

    public bool? AssertResult { get; private set; }

    /// <summary>The condition because of which the last start was skipped.</summary>
    public UnitCondition? UnmetCondition { get; private set; }

    /// <summary>True if the last end of the unit started other units (OnFailure=, OnSuccess=).</summary>
    public bool HasStartedOthers { get; set; }

    /// <summary>True if a stop job was requested since the last start. Dependent units are then stopped by their own jobs, not as a side effect.</summary>
    public bool IsStopAsked { get; set; }

    /// <summary>Returns a unit that this one is bound to and that is not active, or null. Called before each start.</summary>
    public Func<string?> FindInactiveBinding { get; set; } = () => null;

    /// <summary>Called after every event that may have changed the visible state of the unit.</summary>
    public Action<SupervisedUnit> Touched { get; set; } = _ => { };

    /// <summary>Applies unit files that were read again. A running unit keeps going, and uses the new files from its next start on.</summary>
    public virtual void Redefine(UnitDefinition definition)
    {
        // If the unit file is now masked or unreadable, keep the previous settings.
        Definition = definition with
        {
            Timer = definition.Timer ?? Definition.Timer,
            PathWatch = definition.PathWatch ?? Definition.PathWatch,
            Socket = definition.Socket ?? Definition.Socket,
            Automount = definition.Automount ?? Definition.Automount,
            Mount = definition.Mount ?? Definition.Mount,
        };
        Touched(this);
    }

    public StartOutcome TryStart()
    {
        switch (State.Activity)
        {
            case Activity.Active or Activity.Reloading:
                return StartOutcome.Started;
            case Activity.Deactivating:
                return StartOutcome.NotYet;
            case Activity.Activating:
                return IsWaitingToRestart ? StartOutcome.NotYet : StartOutcome.Started;
        }

        if (!IsSupported)
        {
            return StartOutcome.Unsupported;
        }

        if (!_limit.TryTake(Definition.StartLimitBurst, Definition.StartLimitInterval, Now))
        {
            IsStartLimitHit = true;
            Refusals++;
            Touched(this);
            RefuseStart();
            return StartOutcome.Refused;
        }

        ClearStartLimit();
        UnmetCondition = UnitConditions.FirstUnmet(Definition.Conditions);
        ConditionResult = UnmetCondition is null;
        Times = Times with { Condition = Moment.At(Now) };
        if (ConditionResult == false)
        {
            return StartOutcome.Skipped;
        }

        AssertResult = UnitConditions.FirstUnmet(Definition.Asserts) is null;
        Times = Times with { Assert = Moment.At(Now) };
        if (AssertResult == false)
        {
            return StartOutcome.AssertFailed;
        }

        if (!MayActivate())
        {
            return StartOutcome.Refused;
        }

        if (FindInactiveBinding() is not null)
        {
            return StartOutcome.DependencyMissing;
        }

        IsStopAsked = false;
        Activate();
        return StartOutcome.Started;
    }

    public abstract void Stop(bool isRestart);

    public virtual void Reload()
    {
    }

    public virtual void ResetFailed()
    {
        _limit.Reset();
        ClearStartLimit();
    }

    public void NoteChange(bool wasIdle)
    {
        if (wasIdle != IsIdle)
        {
            LastActive = IsIdle ? LastActive : Now;
            LastInactive = IsIdle ? Now : LastInactive;
        }
    }

    /// <summary>Called after the clock was set. Moves the stored times by the same step, so that the time since then stays the same.</summary>
    public virtual void OnClockSet(TimeSpan by)
    {
        (LastActive, LastInactive) = (LastActive + by, LastInactive + by);
        Touched(this);
    }

    /// <summary>
    /// Drops what the unit remembers of its last run. Called when the unit is down and nothing refers to it, because systemd drops such a unit from memory.
    /// </summary>
    public virtual void Collect()
    {
        _limit.Reset();
        (ConditionResult, AssertResult, Times, HasStartedOthers) = (null, null, new(), false);
    }

    /// <summary>Returns the facts that the next supervisor needs besides the unit files.</summary>
    public virtual UnitMemory Remember() => new()
    {
        Name = Name,
        HasLeftOvers = HasLeftOvers,
        IsActive = IsActive,
        LastActive = LastActive,
        LastInactive = LastInactive,
        Times = Times,
        LastStart = LastStart,
        WasSkipped = WasSkipped,
        LastEnd = LastEnd,
        ConditionResult = ConditionResult,
        AssertResult = AssertResult,
        IsStartLimitHit = IsStartLimitHit,
        StartLimitBegin = _limit.Begin,
        StartLimitCount = _limit.Count,
    };

    /// <summary>Restores the state that another supervisor saved.</summary>
    public virtual void Recall(UnitMemory memory)
    {
        (LastActive, LastInactive, Times) = (memory.LastActive, memory.LastInactive, memory.Times ?? new());
        (ConditionResult, AssertResult, IsStartLimitHit) = (memory.ConditionResult, memory.AssertResult, memory.IsStartLimitHit);
        LastStart = memory.LastStart ?? (memory.IsActive ? StartResult.Done : StartResult.Pending);
        WasSkipped = memory.WasSkipped;
        LastEnd = memory.LastEnd;
        _limit.Recall(memory.StartLimitBegin, memory.StartLimitCount);
        Touched(this);
    }

    /// <summary>Releases the unit's resources. Called when the unit is unloaded for good.</summary>
    public virtual void Forget()
    {
    }

    protected void NotePassage(UnitState state)
    {
        Times = Times.Enter(state, Moment.At(Now));
        Passages.Enqueue(state);
        Touched(this);
    }

    protected abstract DateTimeOffset Now { get; }

    protected abstract void Activate();

    /// <summary>Returns false if the unit cannot be started now. The start job then fails, and the unit keeps its state.</summary>
    protected virtual bool MayActivate() => true;

    /// <summary>Called when a start was refused because of too many starts in a short time.</summary>
    protected virtual void RefuseStart()
    {
    }

    private void ClearStartLimit()
    {
        if (IsStartLimitHit)
        {
            IsStartLimitHit = false;
            Touched(this);
        }
    }
}

/// <summary>A unit that has no work of its own, such as a target or a slice.</summary>
public sealed class PassiveUnit(UnitDefinition definition, TimeProvider time, bool isActive = false) : SupervisedUnit(definition)
{
    private bool _isActive = isActive;

    public override UnitState State => Definition.LoadError is not null && !_isActive
        ? new(Definition.LoadState, "inactive", "dead")
        : new("loaded", _isActive ? "active" : "inactive", _isActive ? "active" : "dead");

    public override void Stop(bool isRestart) => Set(false);

    public override void Recall(UnitMemory memory)
    {
        base.Recall(memory);
        _isActive = memory.IsActive;
    }

    protected override DateTimeOffset Now => time.GetUtcNow();

    protected override void Activate() => Set(true);

    private void Set(bool isActive)
    {
        if (_isActive != isActive)
        {
            _isActive = isActive;
            NotePassage(State);
        }
    }
}

/// <summary>
/// Represents a service or a target of the host that unit files refer to. A service is active while its probe succeeds. The probe of a target always succeeds.
/// </summary>
public sealed class StandInUnit(UnitDefinition definition, TimeProvider time) : SupervisedUnit(definition)
{
    private bool? _answers;

    public override UnitState State => new(
        "loaded",
        _answers switch
        {
            null => "activating",
            true => "active",
            false => "inactive",
        },
        _answers switch
        {
            null => "start",
            true => UnitName.Suffix(Name) switch
            {
                "target" => "active",
                _ => "running",
            },
            false => "dead",
        });

    public override bool BelongsToHost => true;

    public void Observe(bool answers)
    {
        if (answers != _answers)
        {
            _answers = answers;
            NotePassage(State);
        }
    }

    public override void Stop(bool isRestart)
    {
    }

    protected override DateTimeOffset Now => time.GetUtcNow();

    protected override void Activate()
    {
        // The host starts the service. Only the probe changes the state.
    }
}
