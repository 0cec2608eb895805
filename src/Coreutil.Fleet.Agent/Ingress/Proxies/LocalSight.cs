using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>What a proxy's machine knows better than the registry. It stays current while the machine is cut off.</summary>
/// <param name="Declining">See <see cref="RoutingTable.Declining"/>.</param>
/// <param name="Corrected">The results of <see cref="DirectChecks"/>.</param>
/// <param name="Unreachable">The endpoints of this proxy that accept no connection.</param>
/// <param name="UnreachableServices">The same for the machine's proxy of <c>Connect=</c>.</param>
internal sealed record LocalSight(Instance[] Declining, PublishedState[] Corrected, string[] Unreachable, string[] UnreachableServices)
{
    public bool IsSame(LocalSight? other) => other is not null
        && Declining.SequenceEqual(other.Declining)
        && Corrected.SequenceEqual(other.Corrected)
        && Unreachable.SequenceEqual(other.Unreachable)
        && UnreachableServices.SequenceEqual(other.UnreachableServices);

    public RoutingTable ApplyTo(RegistrySnapshot snapshot, string machineId, bool isRecovering)
    {
        var states = snapshot.StatesByUnit;
        foreach (var state in Corrected)
        {
            var ofUnit = states.GetValueOrDefault(state.UnitName, RegistrySnapshot.Sorted<PublishedState>());
            states = states.SetItem(state.UnitName, ofUnit.SetItem(state.MachineId, state));
        }

        var machines = snapshot.Machines;
        if (machines.TryGetValue(machineId, out var own))
        {
            machines = machines.SetItem(machineId, own with { Vitals = own.Vitals with { UnreachableEndpoints = UnreachableServices } });
        }

        var seen = snapshot with { StatesByUnit = states, Machines = machines };
        return new(seen, isRecovering) { Declining = Declining, Unreachable = Unreachable };
    }
}
