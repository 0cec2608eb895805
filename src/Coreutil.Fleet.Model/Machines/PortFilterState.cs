namespace Coreutil.Fleet.Machines;

/// <summary>What a machine publishes about its filter for <c>--private-ports</c>, also while that is off.</summary>
/// <param name="Error">Why it cannot filter, or null.</param>
/// <param name="Applied">The mark of the setting that its kernel has. Null if it has no table.</param>
/// <param name="Source">The address from which it calls the members, if that is not its address in the roster.</param>
public sealed record PortFilterState(string? Error = null, string? Applied = null, string? Source = null);
