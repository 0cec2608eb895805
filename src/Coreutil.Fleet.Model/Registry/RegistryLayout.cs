using Coreutil.Fleet.Machines;

namespace Coreutil.Fleet.Registry;

/// <summary>
/// The layout of the keys that the machines write. The engine selects it by the registered machines and publishes it in its lease. All differences between the
/// layouts are in this file.
/// </summary>
public enum RegistryLayout
{
    /// <summary>The layout of fleet 1.0. It is used if at least one machine runs upstream fleetd.</summary>
    Original,

    /// <summary>The layout of coreutil. The engine writes an assignment for each machine, and states are written only when they change.</summary>
    Native,
}

public static class RegistryLayouts
{
    /// <summary>The TTL of a state in the native layout, where the engine removes the states of absent machines.</summary>
    private static readonly TimeSpan _longStateTtl = TimeSpan.FromHours(24);

    public static RegistryLayout Select(IReadOnlyCollection<MachineState> machines) =>
        machines.Count > 0 && machines.All(machine => machine.IsNative) ? RegistryLayout.Native : RegistryLayout.Original;

    /// <summary>True if the engine writes assignments. Otherwise each agent reads the whole registry.</summary>
    public static bool HasAssignments(this RegistryLayout layout) => layout == RegistryLayout.Native;

    /// <summary>True if deployments and moves can run. Upstream fleetd reports no health, and its engine would not continue them.</summary>
    public static bool HasOperations(this RegistryLayout layout) => layout == RegistryLayout.Native;

    /// <summary>True if the key <c>state/UNIT</c> is written in addition to <c>states/UNIT/MACHINE</c>.</summary>
    public static bool HasSingleState(this RegistryLayout layout) => layout == RegistryLayout.Original;

    /// <summary>Returns the TTL of a published state.</summary>
    public static TimeSpan StateTtl(this RegistryLayout layout, TimeSpan agentTtl) => layout == RegistryLayout.Native ? _longStateTtl : agentTtl;

    /// <summary>
    /// Returns the time after which a state is written again. As in upstream fleet, this is four fifths of a long TTL and half of a short one.
    /// </summary>
    public static TimeSpan StatePeriod(this RegistryLayout layout, TimeSpan agentTtl)
    {
        var ttl = layout.StateTtl(agentTtl);
        return layout == RegistryLayout.Original && ttl > TimeSpan.FromSeconds(10) ? ttl * 4 / 5 : ttl / 2;
    }
}
