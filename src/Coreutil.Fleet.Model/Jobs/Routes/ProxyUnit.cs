namespace Coreutil.Fleet.Jobs.Routes;

/// <summary>Marks the files of fleetd's own proxies, which lie among those of the fleet's units. A stored unit has no comments.</summary>
public static class ProxyUnit
{
    public const string Heading = "# fleetd runs this unit for Route= or Connect=.\n";

    public static bool Is(string loaded) => loaded.StartsWith(Heading, StringComparison.Ordinal);
}
