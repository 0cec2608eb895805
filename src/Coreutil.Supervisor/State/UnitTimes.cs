using Coreutil.Units;

namespace Coreutil.Supervisor.State;

/// <summary>A moment on two clocks: the wall clock, which can be set, and the monotonic clock.</summary>
/// <param name="Time">The time on the wall clock.</param>
/// <param name="Monotonic">Microseconds since the machine was booted.</param>
public readonly record struct Moment(DateTimeOffset Time, long Monotonic)
{
    public static Moment At(DateTimeOffset now) => new(now, System.Diagnostics.Stopwatch.GetTimestamp() / (System.Diagnostics.Stopwatch.Frequency / 1_000_000));
}

/// <summary>The times when a unit last entered and left its states (systemd's *Timestamp properties). Null means never.</summary>
public sealed record UnitTimes
{
    /// <summary>The active state that the unit entered last.</summary>
    public string ActiveState { get; init; } = "inactive";

    public Moment? StateChange { get; init; }

    public Moment? InactiveExit { get; init; }

    public Moment? ActiveEnter { get; init; }

    public Moment? ActiveExit { get; init; }

    public Moment? InactiveEnter { get; init; }

    public Moment? Condition { get; init; }

    public Moment? Assert { get; init; }

    /// <summary>The time when the unit entered its present state, as <c>status</c> shows it.</summary>
    public Moment? Since => Last switch
    {
        Activity.Active or Activity.Reloading => ActiveEnter,
        Activity.Inactive or Activity.Failed => InactiveEnter,
        Activity.Activating => InactiveExit,
        _ => ActiveExit,
    };

    public UnitTimes Enter(UnitState state, Moment now) => this with
    {
        ActiveState = state.ActiveState,
        StateChange = now,
        InactiveExit = Last.IsDown() && !state.Activity.IsDown() ? now : InactiveExit,
        InactiveEnter = !Last.IsDown() && state.Activity.IsDown() ? now : InactiveEnter,
        ActiveEnter = !Last.IsUp() && state.Activity.IsUp() ? now : ActiveEnter,
        ActiveExit = Last.IsUp() && !state.Activity.IsUp() ? now : ActiveExit,
    };

    private Activity Last => UnitState.ActivityOf(ActiveState);
}
