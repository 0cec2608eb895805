using Coreutil.Core.Go;
using Coreutil.Fleet.Registry;
using Coreutil.Units;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// Follows the units with <c>CheckRestartSec=</c> or <c>MoveAfterRestarts=</c>. It decides when a unit that fails its check is restarted,
/// and counts the restarts for the engine, which decides about a move.
/// </summary>
public sealed class UnitRepairs(TimeProvider time)
{
    /// <summary>
    /// A unit that was healthy for this time begins anew: its restarts no longer count, and the next one is not held back.
    /// </summary>
    private static readonly TimeSpan _recovery = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan _longestBackoff = TimeSpan.FromMinutes(5);

    private readonly Lock _lock = new();
    private readonly Dictionary<string, History> _units = new(StringComparer.Ordinal);

    /// <summary>Called while <see cref="TakeDue"/> has a task.</summary>
    public Action? OnDue { get; set; }

    /// <summary>Returns the state to publish. Its restarts include those of the agent.</summary>
    public PublishedState Observe(LocalUnit unit, PublishedState state)
    {
        if (unit.Application is { CheckRestart: null, MoveAfterRestarts: null } || !unit.IsLaunched)
        {
            return state;
        }

        lock (_lock)
        {
            if (_units.GetValueOrDefault(state.UnitName) is not { } history)
            {
                // Restarts from before this fleetd may lie years back.
                _units[state.UnitName] = history = new() { ManagerRestarts = state.State.Restarts, LastTrouble = time.GetTimestamp() };
            }

            CountFailures(history, state);
            FollowCheck(history, unit, state);
            int restarts = state.State.Restarts + history.AllRepairs;
            return state with { State = state.State with { Restarts = restarts }, Failures = history.Failures };
        }
    }

    /// <summary>Returns the restarts that are due, and counts them as done.</summary>
    public AgentTask[] TakeDue()
    {
        lock (_lock)
        {
            var tasks = new List<AgentTask>();
            foreach (var (name, history) in _units.Where(unit => unit.Value.DueAfter is not null))
            {
                tasks.Add(new AgentTask.Repair(name, $"it has failed its check for {GoDuration.Format(history.DueAfter!.Value)}"));
                (history.DueAfter, history.FailingSince) = (null, null);
                history.Repairs++;
                history.AllRepairs++;
                history.Failures++;
            }

            return [.. tasks];
        }
    }

    /// <summary>Forgets a unit that a user has stopped, or that leaves the machine or gets another file.</summary>
    public void Forget(string name)
    {
        lock (_lock)
        {
            _units.Remove(name);
        }
    }

    /// <summary>
    /// The first restart comes after the unit's own time. Each later one waits twice as long, because restarts have not helped.
    /// </summary>
    private static TimeSpan PatienceOf(TimeSpan setting, int repairs)
    {
        double seconds = Math.Min(Math.ScaleB(setting.TotalSeconds, repairs), _longestBackoff.TotalSeconds);
        return TimeSpan.FromSeconds(Math.Max(seconds, setting.TotalSeconds));
    }

    private void CountFailures(History history, PublishedState state)
    {
        // The unit manager begins its count anew at each start that the agent asks for.
        int added = Math.Max(0, state.State.Restarts - history.ManagerRestarts);
        history.ManagerRestarts = state.State.Restarts;
        history.Failures += added;
        if (added > 0 || state.Trouble is not null || !state.State.Activity.IsUp())
        {
            history.LastTrouble = time.GetTimestamp();
        }
        else if (time.GetElapsedTime(history.LastTrouble) >= _recovery)
        {
            (history.Failures, history.Repairs) = (0, 0);
        }
    }

    private void FollowCheck(History history, LocalUnit unit, PublishedState state)
    {
        if (unit.Application.CheckRestart is not { } setting || !unit.IsStarted || state.TroubleCode != TroubleCode.CheckFailed)
        {
            (history.DueAfter, history.FailingSince) = (null, null);
            return;
        }

        var patience = PatienceOf(setting, history.Repairs);
        if (time.GetElapsedTime(history.FailingSince ??= time.GetTimestamp()) >= patience)
        {
            history.DueAfter = patience;
            OnDue?.Invoke();
        }
    }

    private sealed class History
    {
        /// <summary>The unit manager's count at the last look.</summary>
        public int ManagerRestarts { get; set; }

        /// <summary>The restarts of both kinds since the last recovery.</summary>
        public int Failures { get; set; }

        /// <summary>The agent's restarts since the last recovery.</summary>
        public int Repairs { get; set; }

        public int AllRepairs { get; set; }

        public long LastTrouble { get; set; }

        public long? FailingSince { get; set; }

        /// <summary>The time for which the check has failed, if a restart is due.</summary>
        public TimeSpan? DueAfter { get; set; }
    }
}
