using System.Collections.Immutable;
using System.Net;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Scheduling;

namespace Coreutil.Fleet.Agent;

/// <summary>A fleet unit on this machine: the hash of its unit file, and whether its start was requested.</summary>
/// <param name="Container">The container that the unit runs, or null.</param>
public sealed record LocalUnit(string Hash, bool IsLaunched, ContainerReference? Container = null)
{
    /// <summary>The text that has this hash.</summary>
    public string? Text { get; init; }

    /// <summary>A global unit runs on every machine that fits. Its start therefore does not wait for a stop on another machine.</summary>
    public bool IsGlobal { get; init; }

    /// <summary>The unit is the extra instance of a surge.</summary>
    public bool IsExtra { get; init; }

    /// <summary>The longest time that a stop of this unit can take if it waits for no requests.</summary>
    public TimeSpan LongestStop { get; init; }

    /// <summary>The main command uses Docker or Podman. Otherwise the container may be a preparation that has ended.</summary>
    public bool IsInContainer { get; init; }

    public ServiceSettings Service { get; init; }

    /// <summary>The address of the machine at which the loaded file publishes <c>Port=</c>. Null if it names none.</summary>
    public IPAddress? PublishedAt { get; init; }

    public ApplicationSettings Application { get; init; } = ApplicationSettings.None;

    public ImmutableArray<NamedData> Data { get; init; } = [];

    /// <summary>The unit is a strict service with data, so its loaded file runs a guard first.</summary>
    public bool NeedsGuard { get; init; }

    /// <summary>The unit that this timer, socket or path starts.</summary>
    public string? Triggered { get; init; }

    /// <summary>The unit is a timer that catches up on a firing that it has missed.</summary>
    public bool IsPersistent { get; init; }

    /// <summary>The units whose stop also stops this unit.</summary>
    public ImmutableArray<string> Needs { get; init; } = [];

    /// <summary>The units that this one starts, although it can run without them.</summary>
    public ImmutableArray<string> Wants { get; init; } = [];

    /// <summary>The unit is a command that ends, such as a migration.</summary>
    public bool IsOneTime { get; init; }

    /// <summary>Only a launched unit can have one.</summary>
    public Interruption? Interruption { get; init; }

    /// <summary>The agent has started the unit, and has not stopped it since. The unit may have ended by itself.</summary>
    public bool IsStarted => IsLaunched && Interruption is null;

    /// <summary>The unit was stopped with another one, which has not been started again.</summary>
    public bool IsWaiting => Interruption is { WaitsFor.IsEmpty: false };

    /// <summary>Its published state depends only on the unit manager: it has no container, check or schedule, and is no job.</summary>
    public bool IsPlain => Container is null && Triggered is null && Service.Check is null && Application.Used is null;

    /// <summary>The agent must start the unit if it is wanted.</summary>
    public bool NeedsStart => !IsStarted && !IsWaiting;

    /// <summary>
    /// True if the loaded file has an earlier address of the machine. A command that has begun keeps it, because it must not run again.
    /// A machine that finds only its loopback address has lost its network for a while, and has not moved.
    /// </summary>
    public bool HasEarlierAddress(IPAddress? present)
    {
        if (PublishedAt is null || present is null || PublishedAt.Equals(present) || (IsOneTime && IsLaunched))
        {
            return false;
        }

        return !IPAddress.IsLoopback(present) || IPAddress.IsLoopback(PublishedAt);
    }
}

/// <summary>Derives the orders for this machine from the whole registry.</summary>
public static class AgentState
{
    /// <summary>
    /// Returns null if the registry does not contain this machine, or lacks the record of a unit's data there. The orders are then unknown,
    /// and the agent must not stop anything.
    /// </summary>
    public static Assignment? ReadOrders(RegistrySnapshot snapshot, string machineId)
    {
        if (!snapshot.Machines.TryGetValue(machineId, out var machine))
        {
            return null;
        }

        var units = UnitsOn(machine, snapshot);
        if (snapshot.Layout.HasAssignments() && LacksRecord(units, machineId, snapshot))
        {
            return null;
        }

        var published = snapshot.States.Where(state => state.MachineId == machineId).Select(state => state.UnitName);
        return AssignmentPlan.OrdersFor(machineId, units, published, snapshot.Epoch) with
        {
            Fenced = ListFenced(snapshot, machineId),
            Siblings = Siblings.Of(units, snapshot.Jobs.Values, snapshot),
        };
    }

    /// <summary>Beside fleet 1.0 it names none, because that engine may move any unit, and waits for no fence.</summary>
    private static ImmutableArray<string>? ListFenced(RegistrySnapshot snapshot, string machineId)
    {
        if (!snapshot.Layout.HasAssignments())
        {
            return null;
        }

        var state = ClusterState.Of(snapshot);
        return new FenceRule(snapshot, state, new(state)).ListOn(machineId);
    }

    /// <summary>Our engine records each copy of data before it exists, so an agent must not get ahead of it.</summary>
    private static bool LacksRecord(ImmutableArray<Job> units, string machineId, RegistrySnapshot snapshot)
    {
        var recording = new DataRecording(new(snapshot.Machines, snapshot.Jobs) { Data = snapshot.Data }, now: default);
        recording.Follow([.. units.Select(job => job.Name)]);
        return recording.Changes.Any(change => CountUses(change.Wanted) > CountUses(change.Present));

        int CountUses(DataRecord? record) => record?.Uses.Count(use => use.IsPlaced && use.Machine == machineId) ?? 0;
    }

    /// <summary>No engine may have seen yet that a strict unit lacks its data here.</summary>
    private static ImmutableArray<Job> UnitsOn(MachineState machine, RegistrySnapshot snapshot)
    {
        var recording = new DataRecording(new(snapshot.Machines, snapshot.Jobs) { Data = snapshot.Data }, now: default);
        recording.FollowDisks();
        var held = recording.State with { DataRuns = ClusterState.RunsOf(snapshot) };
        var units = held.UnitsOn(machine).RemoveAll(job => held.KeepsUnloaded(job, machine.Id));
        return units.RemoveAll(job => DataPull.WhyBarred(job, machine.Id, recording.State) is not null);
    }
}
