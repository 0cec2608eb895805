namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>
/// Known ways to run a unit twice or not at all. The simulated hosts, clocks and connections cause them. fleetd itself contains no code for them.
/// </summary>
internal enum Mistake
{
    None,

    /// <summary>A unit starts before the cluster knows that it may run there.</summary>
    StartWithoutState,

    /// <summary>The machine does not check whether the unit still belongs to it.</summary>
    TrustOldOrders,

    /// <summary>The machine reports a unit as stopped as soon as the stop was requested.</summary>
    LetGoBeforeStopped,

    /// <summary>The states of a running machine are removed if the unit is not scheduled there.</summary>
    SweepStatesOfLivingMachines,

    /// <summary>The engine does not know how long the units of a machine may keep running without it.</summary>
    ForgetTheHold,

    /// <summary>The fence counts from the first failure instead of the last success.</summary>
    FenceTooLate,

    /// <summary>A start is reported as successful, but the unit was not started.</summary>
    LoseAStart,

    /// <summary>A new fleetd reads another text than the loaded one, and so replaces a healthy unit.</summary>
    MisreadAUnitFile,
}
