using Coreutil.Etcd.Client;

namespace Coreutil.Fleet.Registry;

/// <summary>The machine that a unit has left last. Its journal still has the unit's output, also if the unit was destroyed.</summary>
/// <param name="MachineId">The machine.</param>
/// <param name="HadTrouble">The unit was not healthy when it left.</param>
public sealed record Departure(string MachineId, bool HadTrouble);

/// <summary>One of the machines that a unit has left, in order or by a crash.</summary>
/// <param name="Left">When the unit's state there was removed.</param>
public sealed record FormerMachine(string Unit, string Machine, DateTimeOffset Left)
{
    /// <summary>It is written before the state is removed, so that one of the two always leads to the journal.</summary>
    internal Task WriteAsync(IKeysApi keys, RegistryKeys paths, TimeSpan ttl, CancellationToken cancel) =>
        keys.SetAsync(paths.FormerMachine(Unit, Machine), RegistryJson.WriteFormerMachine(this), new(ttl), cancel);
}
