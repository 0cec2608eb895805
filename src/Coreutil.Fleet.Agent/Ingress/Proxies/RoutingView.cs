using Coreutil.Fleet.Ingress.Routing;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;

namespace Coreutil.Fleet.Ingress.Proxies;

/// <summary>Shows a proxy's loop the registry only while that can be trusted. At other times the proxy keeps its last table.</summary>
public sealed class RoutingView(RegistryMirror mirror, AssignmentWatch watch, KnownRegistry known, TimeSpan agentTtl, TimeProvider time)
{
    private static readonly TimeSpan _patrol = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _shortestPause = TimeSpan.FromMilliseconds(50);
    private long _blindAt = time.GetTimestamp();
    private long _seen;

    /// <summary>All machines may have expired in an outage of the store, and each has one TTL to register again.</summary>
    public bool IsRecovering => time.GetElapsedTime(_blindAt) < agentTtl;

    /// <inheritdoc cref="AssignmentWatch.HasRecentBeat"/>
    public bool HasStore => watch.HasRecentBeat(agentTtl);

    /// <inheritdoc cref="RoutingTable.Declining"/>
    public Func<Instance[]> ListDeclining { get; init; } = () => [];

    /// <summary>Returns null while the store is away, or has lost its data.</summary>
    public RegistrySnapshot? Read()
    {
        mirror.Want();
        _seen = mirror.Version;
        var snapshot = mirror.Snapshot;
        bool isCurrent = mirror.IsLive && watch.IsLive && watch.SinceBeat < agentTtl;
        if (isCurrent && !snapshot.IsSettling && known.IsTrusted(snapshot.Epoch, hasUnits: true))
        {
            return snapshot;
        }

        _blindAt = time.GetTimestamp();
        return null;
    }

    public async Task WaitAsync(CancellationToken cancel)
    {
        await Task.Delay(_shortestPause, time, cancel);
        await mirror.WaitForChangeAsync(_seen, _patrol, cancel);
    }
}
