using System.Collections.Immutable;

namespace Coreutil.Fleet.Agent;

/// <summary>
/// The agent is stopping a launched unit, or has stopped it, and owes it a start if it is still wanted. The agent records this before the
/// stop, so that the next fleetd knows it too. It happens to a unit that is restarted, and to units that stop with another one.
/// </summary>
/// <param name="WaitsFor">
/// Units that the interrupted one needs, and that are meant to stay down. Its start waits for theirs, because it would start them too.
/// </param>
public sealed record Interruption(ImmutableArray<string> WaitsFor);
