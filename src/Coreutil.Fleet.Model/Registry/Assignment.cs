using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry.Records;

namespace Coreutil.Fleet.Registry;

/// <summary>The orders of the engine for one machine.</summary>
/// <param name="IsStandby">The machine is one of the few that check the engine's lease in every interval.</param>
public sealed record Assignment(bool IsStandby, ImmutableArray<DesiredUnit> Units)
{
    /// <summary>Units that do not belong on this machine but have a state of it. The agent must remove the state as soon as the unit has stopped.</summary>
    public ImmutableArray<string> Leaving { get; init; } = [];

    public ImmutableArray<Preparation> Preparations { get; init; } = [];

    /// <summary>The jobs with downloads that have had their run. The agent loads them without the downloads.</summary>
    public ImmutableArray<string> Finished { get; init; } = [];

    /// <summary>The units that a deployment has given a new file, and whose <see cref="ServiceSettings.TrialRoute"/> must answer.</summary>
    public ImmutableArray<string> OnTrial { get; init; } = [];

    /// <summary>
    /// The sorted names of the units that the machine stops when it is cut off. Null stands for none, or with <c>fence=true</c> for all,
    /// because that setting must also hold under an engine that chooses no units.
    /// </summary>
    public ImmutableArray<string>? Fenced { get; init; }

    /// <summary>The data of the strict services, which wait if it has vanished.</summary>
    public ImmutableArray<RecordedCopy> Copies { get; init; } = [];

    /// <summary>All instances of the services that have <c>Siblings=</c> on this machine, sorted by name.</summary>
    public ImmutableArray<Sibling> Siblings { get; init; } = [];

    /// <summary>The name of the registry that the orders come from. Null if no coreutil engine has led yet.</summary>
    public string? Epoch { get; init; }

    /// <summary>The disk that the engine has seen in the machine. With another one, the units might start without their data.</summary>
    public string? Disk { get; init; }

    /// <summary>The machine must reboot if it has this <see cref="RebootMark.Instance"/>.</summary>
    public string? Reboot { get; init; }

    /// <summary>The <see cref="Records.Preview.Id"/> of each unit that belongs to a preview.</summary>
    public ImmutableDictionary<string, string> Previews { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>The hash tells the new file from the old one, which runs until the agent has replaced it.</summary>
    public bool IsOnTrial(string name, string hash) => OnTrial.Contains(name) && Units.Any(unit => (unit.Name, unit.Hash) == (name, hash));
}

/// <summary>A unit that should be on a machine, with the hash of its unit file.</summary>
public sealed record DesiredUnit(string Name, string Hash, TargetState TargetState)
{
    /// <summary>Null unless a user has stopped the unit.</summary>
    public string? StopId { get; init; }

    public static DesiredUnit Of(Job job, string machineId) =>
        new(job.Name, job.Version.On(machineId), job.TargetState) { StopId = job.IsStopped ? job.StopId : null };
}

/// <param name="Address">That of its machine.</param>
public sealed record Sibling(string Unit, string Address);

/// <summary>The desired state of a unit, and the machine that it is scheduled to.</summary>
public sealed record UnitOrder(DesiredUnit Unit, string? TargetMachine);

/// <summary>The holder of the engine's lease.</summary>
/// <param name="Layout">Null: the leader is new and has not written assignments yet.</param>
public sealed record LeaseHolder(string MachineId, int Version, RegistryLayout? Layout)
{
    /// <summary>False for the engine of fleet 1.0, which does not know <see cref="ApplicationSettings"/>.</summary>
    public bool IsNative { get; init; }
}
