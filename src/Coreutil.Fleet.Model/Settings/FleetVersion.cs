namespace Coreutil.Fleet.Settings;

/// <summary>The fleet release that fleetd and fleetctl are compatible with. Machines publish it, and upstream fleetctl compares it.</summary>
public static class FleetVersion
{
    public const string Current = "1.0.0";
}
