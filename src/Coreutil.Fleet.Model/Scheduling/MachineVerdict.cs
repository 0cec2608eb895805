using Coreutil.Fleet.Jobs;

namespace Coreutil.Fleet.Scheduling;

/// <summary>Says whether a unit may run on a machine.</summary>
/// <param name="Obstacle">The reason why it may not, or null.</param>
/// <param name="Units">The number of units on the machine.</param>
/// <param name="Use">Null if the unit names no resources.</param>
public sealed record MachineVerdict(string MachineId, string? Obstacle, int Units, MachineUse? Use = null);

/// <summary>The resources of a machine's units, and the bytes and processors that the machine has.</summary>
public sealed record MachineUse(Resources Units, double Memory, int Cpus);
