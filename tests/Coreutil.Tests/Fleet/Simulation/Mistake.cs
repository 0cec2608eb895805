namespace Coreutil.Tests.Fleet.Simulation;

/// <summary>
/// Known ways to break an invariant. The simulated hosts, connections and store cause them. fleetd itself contains no code for them.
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

    /// <summary>A sick unit passes its check.</summary>
    PassEveryCheck,

    /// <summary>A command that never ran is reported as one that ended well.</summary>
    ReportEveryStartAsDone,

    /// <summary>The unit manager cannot tell why a unit is down.</summary>
    ForgetWhyUnitsEnd,

    /// <summary>The unit manager says of each unit that is down that it has stopped with another one.</summary>
    BlameTheDependency,

    /// <summary>A stop also stops units that do not depend on the stopped one.</summary>
    StopTheNeighbours,

    /// <summary>A failed deployment counts as restored before its units have their old files.</summary>
    EndARestoreEarly,

    /// <summary>A drain gives all units to another machine at once, including the sticky ones.</summary>
    DrainStickyUnits,

    /// <summary>The key of a healthy unit does not stay in the store.</summary>
    LoseAnAnnouncement,

    /// <summary>A machine overwrites the key of a unit that belongs to another machine.</summary>
    TakeAnAnnouncement,

    /// <summary>A unit that needs a job starts it again.</summary>
    IgnoreConditions,

    /// <summary>The host fires a timer with <c>Once=true</c> without a claim, and keeps no record of that.</summary>
    FireWithoutClaim,

    /// <summary>A timer catches up from the last firing on its own host, and not from the last one in the cluster.</summary>
    KeepOwnStamps,

    /// <summary>A unit gets the first value that its host had of a secret.</summary>
    KeepOldCredentials,

    /// <summary>The registry forgets the machines that a failing unit has left.</summary>
    ForgetRepairs,

    /// <summary>A member confirms its copy of an upload when it begins to make it.</summary>
    ConfirmBeforeCopy,

    /// <summary>A member gets only the uploads that happen while it answers.</summary>
    NeverCatchUp,

    /// <summary>Each start finds its volume or state directory empty.</summary>
    LoseTheDisk,
}
