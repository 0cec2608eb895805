using System.Collections.Immutable;

namespace Coreutil.Units;

/// <summary>Why a unit is down. unitd stores the numbers.</summary>
public enum EndCause
{
    /// <summary>The unit has ended by itself or has never run, or the manager does not know.</summary>
    Other,

    /// <summary>The unit is up.</summary>
    None,

    /// <summary>The unit is starting or stopping, or has a job for that.</summary>
    Pending,

    /// <summary>Somebody has asked for the stop of this unit, or has started one that conflicts with it.</summary>
    Stopped,

    /// <summary>The unit was stopped with one that it needs, or that one has failed to start.</summary>
    Dependency,

    /// <summary>The start has failed. With <c>Restart=always</c> that means the default start limit.</summary>
    StartFailed,

    /// <summary>The start has failed, and the unit's files limit its starts.</summary>
    OwnLimit,
}

/// <summary>What a unit manager knows about the end of a unit, with the settings of its file and its drop-ins.</summary>
/// <param name="Cause">Why the unit is down.</param>
/// <param name="Needs">The units whose stop also stops this one.</param>
/// <param name="RestartsAlways">The unit is a service with <c>Restart=always</c>. Only known while it is down.</param>
public sealed record UnitEnd(EndCause Cause, ImmutableArray<string> Needs, bool RestartsAlways = false)
{
    public static UnitEnd Unknown { get; } = new(EndCause.Other, []);

    /// <summary>The units whose jobs hold back the queued start of this one.</summary>
    public string[] Awaited { get => field ?? []; init; }
}
