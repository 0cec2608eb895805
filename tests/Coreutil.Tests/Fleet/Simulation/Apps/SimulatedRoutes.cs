using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Simulation.Apps;

/// <summary>Stands in for the proxy of an ingress, which is a process of its own.</summary>
internal static class SimulatedRoutes
{
    /// <summary>Gives the first machine an ingress that serves all routes, unless the test plays one itself.</summary>
    public static RegistrySnapshot WithIngress(RegistrySnapshot registry)
    {
        if (registry.Machines.IsEmpty || registry.Machines.Values.Any(machine => machine.Ingress is not null))
        {
            return registry;
        }

        var first = registry.Machines.Values.First() with { Ingress = new(80, 443, HasAcme: false) };
        return registry with { Machines = registry.Machines.SetItem(first.Id, first) };
    }

    /// <summary>Returns where each endpoint of a host leads. The unit is null if nothing listens there.</summary>
    public static IEnumerable<(SimulatedMachine Machine, SimulatedUnit? Unit)> Follow(
        RegistrySnapshot registry, IReadOnlyList<SimulatedMachine> machines, string host, bool hasPassword = true)
    {
        var table = new RoutingTable(registry);
        var services = table.Routes.Where(service => service.Route.Host == host);
        var admitting = services.Select(service => RouteAccess.Of(service, table)).Where(access => hasPassword || access.Secret is null);
        foreach (string endpoint in admitting.SelectMany(access => access.Endpoints))
        {
            var address = new Uri($"tcp://{endpoint}");
            var machine = machines.Single(one => one.Id == address.Host);
            yield return (machine, machine.Host.Units.FirstOrDefault(unit => unit.HasProcess && unit.Service.EndpointPort == address.Port));
        }
    }
}
