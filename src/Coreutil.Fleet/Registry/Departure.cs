namespace Coreutil.Fleet.Registry;

/// <summary>The machine that a unit has left last. Its journal still has the unit's output, also if the unit was destroyed.</summary>
/// <param name="MachineId">The machine.</param>
/// <param name="HadTrouble">The unit was not healthy when it left.</param>
public sealed record Departure(string MachineId, bool HadTrouble);
