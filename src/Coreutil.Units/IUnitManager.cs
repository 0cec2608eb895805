using System.Collections.Immutable;

namespace Coreutil.Units;

/// <summary>
/// Controls the units of this machine. It is implemented by systemd over D-Bus, and by unitd over its socket. fleet's agent does not depend on which one is
/// used. The methods are the calls that fleet makes (fleet.md §8): it loads files, reloads the manager, and starts and stops units without waiting for their
/// jobs.
/// </summary>
public interface IUnitManager
{
    /// <summary>The most bytes that <c>LoadCredential=</c> passes to one unit, in names and values together.</summary>
    long CredentialsLimit => long.MaxValue;

    /// <summary>How often the manager has ended all units with a soft reboot since the last full boot. Only systemd does that.</summary>
    uint SoftReboots => 0;

    /// <summary>
    /// Writes the normalised text to <c>&lt;units_directory&gt;/&lt;name&gt;</c> and links it until the next boot. A unit with an [Install] section is also
    /// enabled.
    /// </summary>
    Task LoadAsync(string name, string normalisedText, CancellationToken cancel);

    /// <summary>Stops the unit, removes its link, resets its failure and deletes its file. If the stop fails, the file stays.</summary>
    /// <returns>The last run, which the manager no longer knows afterwards.</returns>
    Task<LastRun> UnloadAsync(string name, CancellationToken cancel);

    /// <summary>Makes the manager read its unit files again. It is called once after all loads and unloads.</summary>
    Task ReloadAsync(CancellationToken cancel);

    /// <summary>
    /// Queues the start job (mode replace) and returns. From then on, <see cref="UnitState.LastStart"/> is pending until the job has ended.
    /// A result is never paired with a state from before the end of its job.
    /// </summary>
    Task StartAsync(string name, CancellationToken cancel);

    /// <summary>Queues the stop job (mode replace) and returns. The manager forgets the result of the unit's last start.</summary>
    Task StopAsync(string name, CancellationToken cancel);

    /// <summary>Forgets a failure of the unit, and the starts that count for its start limit.</summary>
    Task ResetFailedAsync(string name, CancellationToken cancel);

    /// <summary>Returns the states of the units with one call. The state of an unknown unit is <c>not-found</c>.</summary>
    Task<ImmutableDictionary<string, UnitState>> ReadStatesAsync(ImmutableArray<string> names, CancellationToken cancel);

    Task<LastRun> ReadLastRunAsync(string service, CancellationToken cancel);

    /// <summary>True if a <c>Condition</c> setting or <c>ExecCondition=</c> has skipped the unit's last start, which has ended.</summary>
    /// <param name="requested">The time of the request. A manager may still remember the conditions of an earlier start.</param>
    Task<bool> WasSkippedAsync(string name, DateTimeOffset requested, CancellationToken cancel);

    /// <summary>A timer that is not active has only the time that <c>Persistent=true</c> has saved.</summary>
    Task<TimerTimes> ReadTimerAsync(string timer, CancellationToken cancel);

    /// <summary>Sets the time from which the next start of a timer with <c>Persistent=true</c> catches up.</summary>
    void SetLastTrigger(string timer, DateTimeOffset time);

    /// <summary>Tells why a unit is down. It may be any unit of the host.</summary>
    Task<UnitEnd> ReadEndAsync(string name, CancellationToken cancel);

    /// <summary>Returns the IDs of a service's processes, with the main process first. Other units have none.</summary>
    Task<ImmutableArray<int>> ReadProcessesAsync(string name, CancellationToken cancel);

    /// <summary>Returns the variables that the settings of a running service give to its commands. They may be secret.</summary>
    Task<ImmutableDictionary<string, string>> ReadEnvironmentAsync(string service, CancellationToken cancel);

    /// <summary>Returns the names and normalised texts of the fleet units on this machine, read from the units directory.</summary>
    Task<ImmutableDictionary<string, string>> ReadLoadedUnitsAsync(CancellationToken cancel);

    /// <summary>Returns the output of <c>systemctl status -l NAME</c> and its exit code (3 for a stopped unit).</summary>
    Task<UnitStatusText> ReadStatusAsync(string name, CancellationToken cancel);

    /// <summary>Returns journal lines like <c>journalctl -u NAME</c>, oldest first.</summary>
    IAsyncEnumerable<string> ReadJournalAsync(string name, JournalQuery query, CancellationToken cancel);

    /// <summary>True while the host is shutting down, which stops all units.</summary>
    Task<bool> IsHostStoppingAsync(CancellationToken cancel);

    /// <summary>Returns when the state of a unit may have changed, or after <paramref name="atMost"/>.</summary>
    Task WaitForChangeAsync(TimeSpan atMost, CancellationToken cancel);
}

public sealed record UnitStatusText(string Text, int ExitCode);
