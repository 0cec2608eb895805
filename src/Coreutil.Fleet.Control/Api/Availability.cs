using System.Collections.Immutable;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api;

/// <summary>The instances that <see cref="StopRule"/> counts as unavailable. scale and restart take them first.</summary>
/// <param name="HasRestarts">False: a fleetd is too old for the restarts of the engine.</param>
public sealed record Availability(ImmutableArray<UnavailableInstance> Unavailable, bool HasRestarts)
{
    /// <summary>False: no engine knows <c>x-operations</c>. Null from a fleetd of 0.3.0.</summary>
    public bool? HasOperations { get; init; }

    /// <summary>The revision of the fleetd that answers. Null before 0.5.0.</summary>
    public int? Revision { get; init; }

    /// <summary>True if the fleetd knows <see cref="DeployRequest.IsIsolated"/>. Null before 0.7.0.</summary>
    public bool? IsolatesPreviews { get; init; }

    public static Availability Of(RegistrySnapshot snapshot)
    {
        var all = new StopRule(ClusterState.Of(snapshot)).AllUnavailable;
        var instances = all.Select(one => new UnavailableInstance(one.Instance.Unit, one.Reason, one.Instance.Machine));

        // After an outage no machine may be registered. That is no older cluster, where a client would restart units by itself.
        bool hasRestarts = snapshot.Machines.IsEmpty ? !snapshot.Assignments.IsEmpty : OperationRules.HasRestarts(snapshot);
        return new([.. instances], hasRestarts)
        {
            HasOperations = OperationRules.HasOperations(snapshot),
            Revision = MachineState.CurrentRevision,
            IsolatesPreviews = true,
        };
    }
}

/// <param name="Machine">Null unless the unit is global.</param>
public sealed record UnavailableInstance(string Unit, string Reason, string? Machine = null);
