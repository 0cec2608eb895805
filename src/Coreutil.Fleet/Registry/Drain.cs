namespace Coreutil.Fleet.Registry;

/// <summary>The mark of a machine that takes no new units and gives its units away.</summary>
/// <param name="Failure">Why the engine has halted the drain. The machine still takes no units, but it keeps those that it has.</param>
public sealed record Drain(StopLimits Limits, string? Failure = null);
