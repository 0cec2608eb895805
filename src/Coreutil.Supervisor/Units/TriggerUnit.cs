using Coreutil.Supervisor.Guard;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Loading;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.State;
using Coreutil.Units;

namespace Coreutil.Supervisor.Units;

/// <summary>The parts of the supervisor that a trigger unit needs.</summary>
public sealed record TriggerHost
{
    public required TimeProvider Time { get; init; }

    /// <summary>The time when the first supervisor of this boot began. OnBootSec= and OnStartupSec= count from it.</summary>
    public required DateTimeOffset Startup { get; set; }

    public required string StateDirectory { get; init; }

    public required UnitJournals Journals { get; init; }

    /// <summary>The guard, which keeps copies of sockets. Null if there is none.</summary>
    public GuardLink? Guard { get; init; }

    /// <summary>Queues a step on the supervisor's loop.</summary>
    public required Action<Action> Post { get; init; }

    public required Func<string, SupervisedUnit?> Find { get; init; }

    /// <summary>Returns true if a unit still has a job. Its present state is then not final.</summary>
    public required Func<string, bool> HasJob { get; init; }

    /// <summary>Returns how many instances of a socket's service are active or have a job.</summary>
    public required Func<SocketUnit, int> InstancesOf { get; init; }

    /// <summary>Queues a start job. Returns the reason if it is refused, otherwise null.</summary>
    public required Func<string, string?> Start { get; init; }

    /// <summary>Queues a stop job. Returns the reason if it is refused, otherwise null.</summary>
    public required Func<string, string?> Stop { get; init; }
}

/// <summary>The sub states of trigger units. In lower case they are systemd's names.</summary>
public enum TriggerState
{
    Dead,
    Waiting,
    Listening,
    Running,
    Elapsed,
    Failed,
}

/// <summary>A timer, path, socket or automount unit. It waits for an event and then starts another unit, the triggered unit.</summary>
public abstract class TriggerUnit(UnitDefinition definition, TriggerHost host) : SupervisedUnit(definition)
{
    private TriggerState _sub;
    private DateTimeOffset _changedAt = host.Startup;
    private ServiceResult _result;

    public override UnitState State => Definition.LoadError is not null && _sub == TriggerState.Dead
        ? new(Definition.LoadState, "inactive", "dead")
        : new(Definition.LoadState, _sub switch
        {
            TriggerState.Dead => "inactive",
            TriggerState.Failed => "failed",
            _ => "active",
        }, NameOf(_sub));

    public override ServiceResult Result => _result;

    /// <summary>Called when the state of the triggered unit has changed.</summary>
    public abstract void OnTriggeredChanged(SupervisedUnit triggered);

    /// <summary>Called when a job of the triggered unit has ended. The state of the unit may be unchanged.</summary>
    public virtual void OnTriggeredJobEnded(SupervisedUnit triggered)
    {
    }

    public override void Redefine(UnitDefinition definition)
    {
        base.Redefine(definition);
        if (_sub == TriggerState.Waiting)
        {
            WaitAnew();
        }
    }

    public override void ResetFailed()
    {
        base.ResetFailed();
        if (_sub == TriggerState.Failed)
        {
            (_sub, _result) = (TriggerState.Dead, ServiceResult.Success);
            NotePassage(State);
        }
    }

    public override UnitMemory Remember() => base.Remember() with { Trigger = RememberMore(new() { Sub = NameOf(_sub), Result = _result, ChangedAt = _changedAt }) };

    public override void Recall(UnitMemory memory)
    {
        base.Recall(memory);
        if (memory.Trigger is { } trigger && Definition.LoadError is null)
        {
            (_sub, _result, _changedAt) = (Enum.Parse<TriggerState>(trigger.Sub, ignoreCase: true), trigger.Result, trigger.ChangedAt);
            Resume(trigger);
        }
    }

    protected virtual TriggerMemory RememberMore(TriggerMemory memory) => memory;

    /// <summary>Waits again, with the state that another supervisor saved.</summary>
    protected abstract void Resume(TriggerMemory memory);

    /// <summary>Called when the unit files were read again while the unit waits.</summary>
    protected virtual void WaitAnew()
    {
    }

    private static string NameOf(TriggerState state) => state.ToString().ToLowerInvariant();

    protected TriggerHost Host => host;

    protected override DateTimeOffset Now => host.Time.GetUtcNow();

    protected TriggerState Sub => _sub;

    protected void Enter(TriggerState sub, ServiceResult result = ServiceResult.Success)
    {
        bool wasActive = IsActive;
        _result = result;
        if (_sub != sub)
        {
            _sub = sub;
            if (!IsActive)
            {
                var (text, priority) = ServiceAction.Report.OfEnd(result);
                Report(text, priority);
            }

            NotePassage(State);
        }

        if (wasActive != IsActive)
        {
            _changedAt = Now;
        }
    }

    /// <summary>Starts the triggered unit after the event. Enters the failed state if the start is refused.</summary>
    protected void Start(string unit)
    {
        bool isStarted = host.Start(unit) is null;
        Enter(isStarted ? TriggerState.Running : TriggerState.Failed, isStarted ? ServiceResult.Success : ServiceResult.Resources);
    }

    /// <summary>Enters the dead state after a stop. A failed unit stays failed.</summary>
    protected void Leave()
    {
        if (IsActive)
        {
            Enter(TriggerState.Dead);
        }
    }

    protected override bool MayActivate()
    {
        if (WhyNot() is not { } refusal)
        {
            return true;
        }

        Report(refusal, Priorities.Error);
        return false;
    }

    /// <summary>Returns why the unit cannot be started now, in systemd's words. Null if it can be started.</summary>
    protected virtual string? WhyNot() => MissingTrigger is { } name ? $"Refusing to start, unit {name} to trigger not loaded." : null;

    /// <summary>The name of a triggered unit that is not loaded. Null if all are loaded.</summary>
    protected string? MissingTrigger => Definition.Dependencies.Triggers.FirstOrDefault(name => host.Find(name) is not { Definition.Loading: LoadStatus.Loaded });

    protected void Report(string text, int priority = Priorities.Information) => host.Journals.Report(Name, $"{Name}: {text}", priority);

    protected bool IsTriggeredIdle(string name) => host.Find(name) is not { IsIdle: false };
}
