namespace Coreutil.Fleet.Settings;

/// <summary>fleetd cannot start with this configuration. The message is one line that names the problem, its place and the solution.</summary>
public sealed class FleetStartException(string message, Exception? inner = null) : Exception(message, inner);
