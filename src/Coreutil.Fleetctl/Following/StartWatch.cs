using System.Globalization;
using Coreutil.Fleet.Api;
using Coreutil.Units;

namespace Coreutil.Fleetctl.Following;

/// <summary>The result of a start so far.</summary>
internal abstract record StartAnswer
{
    private StartAnswer()
    {
    }

    /// <summary>The result is not known yet.</summary>
    public sealed record Open : StartAnswer;

    public sealed record Succeeded : StartAnswer;

    /// <param name="What">What happened to the unit, as the end of a sentence that begins with its name.</param>
    /// <param name="HasBegun">False if the unit manager did nothing with the unit.</param>
    public sealed record Failed(string What, bool HasBegun) : StartAnswer;
}

/// <summary>
/// Evaluates a start by repeated checks of the unit's state. A unit that is still starting has no time limit. An active unit is observed for a while, because a
/// service that fails in its first second is also active before.
/// </summary>
internal sealed class StartWatch
{
    /// <summary>The time after which fleet 1.0 expects an active unit.</summary>
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The time that a busy machine may need before it begins a start. For a oneshot unit, the shorter time is used, because most of them have already ended by
    /// then.
    /// </summary>
    private static readonly TimeSpan _longPatience = TimeSpan.FromSeconds(10);

    private static readonly StartAnswer _open = new StartAnswer.Open();
    private static readonly StartAnswer _succeeded = new StartAnswer.Succeeded();
    private bool _hasBegun;
    private TimeSpan? _activeSince;
    private UnitStateEntry? _previous;

    /// <summary>A oneshot unit is expected to end.</summary>
    public bool IsOneshot { get; init; }

    /// <summary>The API tells how a start has ended, unless the unit's machine has fleet 1.0.</summary>
    public bool HasResults { get; init; }

    /// <summary>How long the unit must stay active.</summary>
    public TimeSpan Length { get; init; }

    /// <summary>
    /// The state before the start was requested. It stays until the unit manager begins, and is not a result of the start. The previous run may still be ending.
    /// </summary>
    public UnitStateEntry? Before
    {
        get => _previous;
        init => _previous = value;
    }

    /// <summary>The unit manager has restarted the unit already. Only the published states are late, and may leave out the stop.</summary>
    public bool IsRestarted { get; init; }

    /// <param name="state">The state on the unit's machine, or null.</param>
    /// <param name="now">The time since the unit was launched.</param>
    public StartAnswer Look(UnitStateEntry? state, TimeSpan now)
    {
        if (state is { Activity: Activity.Queued })
        {
            _previous = null;
            return _open;
        }

        _hasBegun = _hasBegun || !IsOfPreviousRun(state);
        if (!_hasBegun && IsRestarted && state is { Activity: Activity.Active })
        {
            return now >= Length ? _succeeded : _open;
        }

        bool mayHaveEnded = IsOneshot && (!HasResults || state?.Start is StartResult.Done or StartResult.Failed);
        if (!_hasBegun && now < (mayHaveEnded || state is { IsLoaded: false } ? _patience : _longPatience))
        {
            return _open;
        }

        return state switch
        {
            null => Failed(_hasBegun ? "is not on its machine any more" : "has no state"),
            { Activity: Activity.Active or Activity.Reloading } => JudgeActive(state, now),
            { Activity: Activity.Failed } => Failed("failed"),
            { IsLoaded: false } => Failed($"cannot be loaded ({state.LoadState})"),
            { Start: StartResult.Failed } when IsOneshot => Failed("has not run, because its start or a unit that it needs has failed"),
            { Activity: Activity.Inactive } => IsOneshot ? _succeeded : Failed(_hasBegun ? "ended" : "is not running"),

            // If the unit is not observed, follow fleet 1.0: the unit may still become active within its time limit.
            { SubState: "auto-restart" } => Length == TimeSpan.Zero && now < _patience ? _open : Restarted(state),
            { Activity: Activity.Activating } => _activeSince is null ? _open : Restarted(state),
            _ => _open,
        };
    }

    /// <summary>Follows the previous run to its end. A replaced unit is stopped, unloaded and loaded before its start.</summary>
    private bool IsOfPreviousRun(UnitStateEntry? state)
    {
        bool isEnding = _previous?.Activity.IsDown() == false && state is { Activity: Activity.Deactivating or Activity.Failed };
        if (state is not (null or { Activity: Activity.Inactive }) && !isEnding && !IsSame(state, _previous))
        {
            return false;
        }

        _previous = state;
        return true;
    }

    private static bool IsSame(UnitStateEntry state, UnitStateEntry? other) =>
        (state.Hash, state.ActiveState, state.SubState, state.Restarts) == (other?.Hash, other?.ActiveState, other?.SubState, other?.Restarts);

    private StartAnswer JudgeActive(UnitStateEntry state, TimeSpan now)
    {
        if (Length > TimeSpan.Zero && state.Restarts > 0)
        {
            return Restarted(state);
        }

        _activeSince ??= now;
        return now - _activeSince >= Length ? _succeeded : _open;
    }

    private StartAnswer.Failed Restarted(UnitStateEntry state) =>
        Failed(state.Restarts > 1 ? string.Create(CultureInfo.InvariantCulture, $"ended and was started again, {state.Restarts} times") : "ended and was started again");

    private StartAnswer.Failed Failed(string what) => new(what, _hasBegun);
}
