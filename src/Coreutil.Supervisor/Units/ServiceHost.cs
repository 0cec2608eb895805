using Coreutil.Supervisor.Exec;
using Coreutil.Supervisor.Guard;
using Coreutil.Supervisor.Journal;
using Coreutil.Supervisor.Processes;

namespace Coreutil.Supervisor.Units;

/// <summary>The parts of the host that services need. All services share one instance.</summary>
public sealed record ServiceHost
{
    public required IChildren Children { get; init; }

    public required OutputPump Output { get; init; }

    public required CommandSpecs Commands { get; init; }

    /// <summary>Returns the default of <c>OOMScoreAdjust=</c> for the path of a unit's file. Null: the unit inherits unitd's.</summary>
    public required Func<string?, int?> OomScoreOf { get; init; }

    public required TimeProvider Time { get; init; }

    public required string StateDirectory { get; init; }

    /// <summary>Type=idle services wait here until other jobs have ended.</summary>
    public IdleGate Idle { get; } = new();

    public required UnitJournals Journals { get; init; }

    public string? ControlGroupRoot { get; init; }

    /// <summary>The NOTIFY_SOCKET of services that may send notifications.</summary>
    public required string NotifyAddress { get; init; }

    /// <summary>Queues a step on the supervisor's loop.</summary>
    public required Action<Action> Post { get; init; }

    public ProcessTable Processes { get; } = new();

    /// <summary>Queues a job that restarts the unit of this name. Returns null, or the reason for a refusal.</summary>
    public required Func<string, string?> EnqueueRestart { get; init; }

    /// <summary>Queues the reloads that follow from the reload of a unit.</summary>
    public required Action<SupervisedUnit> PropagateReload { get; init; }

    /// <summary>Returns all socket units.</summary>
    public required Func<IEnumerable<SocketUnit>> Sockets { get; init; }

    /// <summary>Returns the units that start a unit when they end, by OnFailure= or OnSuccess=.</summary>
    public required Func<SupervisedUnit, SupervisedUnit[]> StartersOf { get; init; }

    /// <summary>Finds the service to which the end of a process is reported.</summary>
    public ProcessOwners Owners { get; } = new();

    /// <summary>The guard. It reports how processes ended that are not children of unitd. Null if there is none.</summary>
    public GuardLink? Guard { get; init; }
}
