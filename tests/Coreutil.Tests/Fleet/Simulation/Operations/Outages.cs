namespace Coreutil.Tests.Fleet.Simulation.Operations;

/// <summary>
/// Records when the store or a machine was out of order. The checks are fair because of this record: news and orders travel quickly,
/// except during an outage.
/// </summary>
internal sealed class Outages(SteppedTime time)
{
    /// <summary>In this time a change of a unit reaches the engine, and its decision reaches the agent, also with slow requests.</summary>
    public static readonly TimeSpan Lag = TimeSpan.FromSeconds(9);

    /// <summary>After the end of an outage, watches reconnect and the lease finds a holder within this time.</summary>
    private static readonly TimeSpan _recovery = TimeSpan.FromSeconds(15);

    /// <summary>After this time the other machines know that a machine is away, and one of them leads.</summary>
    private static readonly TimeSpan _takeover = TimeSpan.FromSeconds(45);

    private readonly List<Outage> _all = [];

    /// <param name="machineId">Null for the store.</param>
    public Outage Begin(string? machineId)
    {
        _all.Add(new(machineId, time.Now));
        return _all[^1];
    }

    public bool IsOut(string? machineId) => _all.Exists(outage => outage.MachineId == machineId && outage.End is null);

    /// <summary>True if the machine and the store have both worked from that time on.</summary>
    public bool HasWorkedSince(string machineId, TimeSpan since) =>
        !_all.Exists(outage => outage.Hits(machineId) && (outage.End ?? time.Now) + _recovery >= since);

    /// <summary>
    /// Returns the horizon of what happens now on a machine: the engine knew all that happened before it, and decided after it.
    /// </summary>
    /// <param name="machineId">Null for a decision that needs no agent.</param>
    /// <param name="delay">A time for which the agent waits on purpose.</param>
    public TimeSpan HorizonOf(string? machineId, TimeSpan delay = default)
    {
        var horizon = time.Now - delay - Lag;
        foreach (var outage in Enumerable.Reverse(_all))
        {
            var end = outage.End ?? time.Now;
            if (!outage.Hits(machineId) && end > outage.Start + _takeover)
            {
                end = outage.Start + _takeover;
            }

            if (end + _recovery >= horizon && outage.Start - delay - Lag < horizon)
            {
                horizon = outage.Start - delay - Lag;
            }
        }

        return horizon;
    }

    internal sealed record Outage(string? MachineId, TimeSpan Start)
    {
        public TimeSpan? End { get; set; }

        public bool Hits(string? machineId) => MachineId is null || MachineId == machineId;
    }
}
