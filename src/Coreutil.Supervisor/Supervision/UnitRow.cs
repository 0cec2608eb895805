using Coreutil.Supervisor.Jobs;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Units;
using Coreutil.Units;

namespace Coreutil.Supervisor.Supervision;

/// <param name="Name">The full name of the unit.</param>
/// <param name="LoadState">loaded, not-found, bad-setting, error or masked.</param>
/// <param name="ActiveState">The active state in systemd's words.</param>
/// <param name="SubState">The sub state in systemd's words.</param>
/// <param name="Description">The description of the unit, or its name if it has none.</param>
/// <param name="Job">The kind of the unit's job. Empty if it has none.</param>
public sealed record UnitRow(string Name, string LoadState, string ActiveState, string SubState, string Description, string Job = "")
{
    /// <summary>The number of automatic restarts of a service. Zero for other units.</summary>
    public int Restarts { get; init; }

    /// <inheritdoc cref="UnitState.IsRestartClean"/>
    public bool IsRestartClean { get; init; }

    /// <summary>Null only from a unitd that cannot hand its units over to this program.</summary>
    public StartResult? LastStart { get; init; }

    /// <summary>True if a condition has skipped the last start.</summary>
    public bool WasSkipped { get; init; }

    /// <summary>Null for a unit without processes.</summary>
    public LastRun? Run { get; init; }

    /// <summary>Null unless the unit is a timer.</summary>
    public TimerTimes? Timer { get; init; }

    /// <summary>Returns the row of a unit. If <paramref name="unit"/> is null, the row says that the name has no unit.</summary>
    public static UnitRow Of(SupervisedUnit? unit, string name, Job? job = null)
    {
        var state = unit?.State ?? UnitState.NotFound;
        return new(name, state.LoadState, state.ActiveState, state.SubState, unit?.Definition.Description ?? name, job?.Kind.ToString().ToLowerInvariant() ?? "")
        {
            Restarts = (unit as ProcessUnit)?.RestartCount ?? 0,
            IsRestartClean = unit is ProcessUnit { IsRestartClean: true },
            LastStart = unit?.LastStart ?? StartResult.Pending,
            WasSkipped = unit is { WasSkipped: true },
            Run = unit is ProcessUnit service ? LastRunOf(service) : null,
            Timer = unit is TimerUnit timer ? new(timer.LastTrigger, timer.NextElapse) : null,
        };
    }

    private static LastRun LastRunOf(ProcessUnit service) =>
        new(service.Times.InactiveExit?.Time, service.MainExit?.ShellCode ?? 0) { HasTimedOut = service.Result == ServiceResult.Timeout };
}
