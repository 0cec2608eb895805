namespace Coreutil.Fleet.Registry;

/// <summary>Why a unit is not healthy, or what it waits for. docs/fleet-api.md defines the codes.</summary>
public enum TroubleCode
{
    /// <summary>A code of a later release, or an unknown text of an earlier one.</summary>
    Other,
    CheckPending,
    CheckFailed,
    ContainerMissing,
    ContainerNotHealthy,
    ScheduleIgnored,
    NotAnnounced,
    Stopping,
    WaitsForStart,
    WaitsForDependency,
    WaitsForRetry,
}

/// <summary>Decisions use the code. The text is for people, and continues a sentence that begins with the unit's name.</summary>
public sealed record UnitTrouble(TroubleCode Code, string Text);
