namespace Coreutil.Units;

/// <summary>The last run of a service.</summary>
/// <param name="Began">
/// The time when the service last left the inactive state. Null if it has not, or if the manager has forgotten it.
/// </param>
/// <param name="ExitCode">The exit code of the main process as a shell reports it, with 128 added to a signal. 0 if there was none.</param>
public readonly record struct LastRun(DateTimeOffset? Began, int ExitCode)
{
    /// <summary>The number that a shell adds to the signal that has ended a process.</summary>
    public const int BySignal = 128;

    /// <summary>The run has failed because its start or its stop took too long.</summary>
    public bool HasTimedOut { get; init; }
}

/// <summary>The times of a timer. Null: there is no such time.</summary>
/// <param name="Last">The last trigger. A timer with <c>Persistent=true</c> that has never fired has the time of its first start.</param>
public readonly record struct TimerTimes(DateTimeOffset? Last, DateTimeOffset? Next);
