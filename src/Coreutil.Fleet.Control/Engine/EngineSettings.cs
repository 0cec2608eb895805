using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Engine;

/// <summary>The settings of an engine. The defaults are those of upstream fleet.</summary>
public sealed record EngineSettings
{
    public TimeSpan Interval { get; init; } = TimeSpan.FromSeconds(2);

    public TimeSpan RescheduleGrace { get; init; }

    /// <summary>The time after which a machine's object expires without a heartbeat.</summary>
    public TimeSpan AgentTtl { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>False: the engine never takes the lease and only reads who holds it.</summary>
    public bool CanLead { get; init; } = true;

    /// <summary>Varies the times of periodic work across the machines, and creates the names of registries.</summary>
    public Random Random { get; init; } = Random.Shared;

    public TimeSpan LeaseTtl => Interval * EngineLoop.LeaseIntervals;

    /// <summary>
    /// An engine notices each outage of etcd that lasts this long. A shorter one must not put a fence off. It is longer than an election,
    /// and shorter than the time between a missed heartbeat and the fence.
    /// </summary>
    public TimeSpan NoticedOutage => AgentTtl * 0.3 > Interval * 3 ? AgentTtl * 0.3 : Interval * 3;

    /// <summary>A simulation keeps fewer, which shows each rule that depends on the history.</summary>
    public int KeptDeployments { get; init; } = Deployment.Kept;

    public IPassWitness? Witness { get; init; }

    /// <summary>Null for a store without members.</summary>
    public EtcdSurvey? Etcd { get; init; }
}
