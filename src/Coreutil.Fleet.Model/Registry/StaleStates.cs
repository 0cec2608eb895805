using Coreutil.Fleet.Machines;
using Coreutil.Units;

namespace Coreutil.Fleet.Registry;

/// <summary>Why a published state says nothing about the present.</summary>
public enum Staleness
{
    /// <summary>The machine has booted since, and has not loaded the unit again. The run that the state describes has ended.</summary>
    EarlierBoot,

    /// <summary>The machine cannot see its units at present. The unit may well run as the state says.</summary>
    StalledMachine,
}

/// <summary>
/// Turns the states that can no longer be trusted into unknown ones. Every snapshot has passed this filter, so no reader needs its own.
/// <para>
/// An unknown state stays in the snapshot, because it tells the engine that the unit may run on that machine, and so keeps the unit
/// from starting on a second one.
/// </para>
/// </summary>
public static class StaleStates
{
    private const string Unknown = "unknown";

    /// <param name="machine">Null if it is not registered. Its units then count as lost.</param>
    public static PublishedState Filter(PublishedState state, MachineState? machine)
    {
        if (machine is null)
        {
            return state;
        }

        if (state.Instance is { } instance && instance != machine.Instance)
        {
            return AsUnknown(state, Staleness.EarlierBoot, "has not been loaded since the boot of its machine") with
            {
                Endpoint = null,
                Withdrawal = null,
                PrimaryClaim = null,
            };
        }

        // The endpoint stays, because the proxies find out by themselves whether it still answers.
        if (machine.Vitals is { HasStaleStates: true, Stalls: [var stall, ..] })
        {
            return AsUnknown(state, Staleness.StalledMachine, $"is on a machine that cannot see it, because {stall}");
        }

        return state;
    }

    /// <summary>True if <see cref="Filter"/> has the same results for both.</summary>
    public static bool AreAlike(MachineState? one, MachineState? other) => one?.Instance == other?.Instance
        && one?.Vitals.HasStaleStates == other?.Vitals.HasStaleStates
        && one?.Vitals.Stalls.FirstOrDefault() == other?.Vitals.Stalls.FirstOrDefault();

    private static PublishedState AsUnknown(PublishedState state, Staleness staleness, string reason) => state with
    {
        Staleness = staleness,
        State = new UnitState(state.State.LoadState, Unknown, Unknown) { Restarts = state.State.Restarts },
        Trouble = reason,
        TroubleCode = TroubleCode.Unknown,
        Start = null,
        IsInCrashLoop = false,
    };
}
