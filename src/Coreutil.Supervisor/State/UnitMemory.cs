using System.Collections.Immutable;
using System.Text.Json.Serialization;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;
using Coreutil.Units;

namespace Coreutil.Supervisor.State;

/// <summary>
/// The facts that the next supervisor needs besides the unit's file. It may be a newer version, so members may be added, and none may change its meaning.
/// </summary>
public sealed record UnitMemory
{
    public required string Name { get; init; }

    /// <summary>True if the unit is active. Read only for units that have no work of their own.</summary>
    public bool IsActive { get; init; }

    public DateTimeOffset? LastActive { get; init; }

    public DateTimeOffset? LastInactive { get; init; }

    public UnitTimes? Times { get; init; }

    /// <summary>Null in the files of d8eabb7 and caacb7b.</summary>
    public StartResult? LastStart { get; init; }

    public bool WasSkipped { get; init; }

    public EndCause LastEnd { get; init; }

    public bool? ConditionResult { get; init; }

    public bool? AssertResult { get; init; }

    public bool IsStartLimitHit { get; init; }

    public DateTimeOffset StartLimitBegin { get; init; }

    public int StartLimitCount { get; init; }

    /// <summary>The job of the unit. Null if it has none.</summary>
    public JobMemory? Job { get; init; }

    /// <summary>True if a stop has left processes running on purpose (KillMode=process).</summary>
    public bool HasLeftOvers { get; init; }

    public ServiceUnitMemory? Service { get; init; }

    public TriggerMemory? Trigger { get; init; }
}

public sealed record JobMemory(JobKind Kind, bool IsRunning);

public sealed record ServiceUnitMemory
{
    public required ServiceMemory Machine { get; init; }

    public ProcessIdentity? Main { get; init; }

    public ProcessIdentity? Control { get; init; }

    public DateTimeOffset? WatchdogDeadline { get; init; }

    public string Invocation { get; init; } = "";

    /// <summary>The results of the commands, by their index among the commands of the unit file.</summary>
    public ImmutableArray<CommandRunMemory> Runs { get; init; } = [];

    public CommandRun? MainRun { get; init; }

    /// <summary>The beginning of a line that is not complete yet. It is lost when the supervisor is killed.</summary>
    public byte[] HalfLine { get; init; } = [];

    /// <summary>The sessions of the unit, if it has no cgroup.</summary>
    public ImmutableArray<int> Leaders { get; init; } = [];
}

public sealed record TriggerMemory
{
    public required string Sub { get; init; }

    public ServiceResult Result { get; init; }

    public DateTimeOffset ChangedAt { get; init; }

    public DateTimeOffset Startup { get; init; }

    public DateTimeOffset ActiveSince { get; init; }

    public DateTimeOffset? LastTrigger { get; init; }

    public ImmutableArray<int> Spent { get; init; } = [];

    public ImmutableArray<string> Stamps { get; init; } = [];

    public int Accepted { get; init; }

    /// <summary>The services for which accepted connections wait.</summary>
    public ImmutableArray<string> Connections { get; init; } = [];
}

/// <summary>The saved state of a unit. It is valid only in the boot in which it was written.</summary>
internal sealed record SavedUnit(string Boot, UnitMemory Unit);

[JsonSerializable(typeof(UnitMemory))]
[JsonSerializable(typeof(SavedUnit))]
[JsonSourceGenerationOptions(DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
internal sealed partial class UnitMemoryJson : JsonSerializerContext;
