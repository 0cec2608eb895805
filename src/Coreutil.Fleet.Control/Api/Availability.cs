using System.Collections.Immutable;
using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Releases;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Api;

/// <summary>The instances that <see cref="StopRule"/> counts as unavailable. scale and restart take them first.</summary>
/// <param name="HasRestarts">False: a machine has fleet 1.0, so the engine restarts no units.</param>
public sealed record Availability(ImmutableArray<UnavailableInstance> Unavailable, bool HasRestarts)
{
    /// <summary>True if the cluster also has an engine that carries out <c>x-operations</c>.</summary>
    public bool HasOperations { get; init; }

    /// <summary>The release of the fleetd that answers. <see cref="PreviousRelease"/> knows a fleetd that states none.</summary>
    public string? Version { get; init; }

    /// <inheritdoc cref="PreviousRelease.Revision"/>
    public int? Revision { get; init; }

    /// <inheritdoc cref="PreviousRelease.IsolatesPreviews"/>
    public bool? IsolatesPreviews { get; init; }

    public static Availability Of(RegistrySnapshot snapshot)
    {
        var all = new StopRule(ClusterState.Of(snapshot)).AllUnavailable;
        var instances = all.Select(one => new UnavailableInstance(one.Instance.Unit, one.Reason, one.Instance.Machine));

        // After an outage no machine may be registered. That is no cluster of fleet 1.0, where a client would restart units by itself.
        bool hasRestarts = snapshot.Machines.IsEmpty ? !snapshot.Assignments.IsEmpty : OperationRules.HasRestarts(snapshot);
        return new([.. instances], hasRestarts)
        {
            HasOperations = OperationRules.HasOperations(snapshot),
            Version = ProgramVersion.Current,
            Revision = PreviousRelease.Revision,
            IsolatesPreviews = PreviousRelease.IsolatesPreviews,
        };
    }
}

/// <param name="Machine">Null unless the unit is global.</param>
public sealed record UnavailableInstance(string Unit, string Reason, string? Machine = null);
