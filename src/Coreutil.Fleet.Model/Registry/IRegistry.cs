using System.Collections.Immutable;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Registry.Watching;

namespace Coreutil.Fleet.Registry;

/// <summary>
/// The shared data of the cluster. Reads come from a mirror that a watch keeps up to date. <see cref="Snapshot"/> contains the writes of the API and engine
/// methods when these return.
/// </summary>
public interface IRegistry : IApplicationRegistry
{
    RegistrySnapshot Snapshot { get; }

    GateStore Gate { get; }

    /// <summary>
    /// Returns the snapshot, and what has changed since the last call, or null if that is not known. Only the engine calls it.
    /// </summary>
    (RegistrySnapshot Snapshot, RegistryChanges? Changes) TakeChanges();

    /// <summary>False while the store does not answer. The snapshot is then the last known one.</summary>
    bool IsLive { get; }

    /// <summary>Increases with every change of <see cref="Snapshot"/>.</summary>
    long Version { get; }

    /// <summary>Completes when <see cref="Version"/> is no longer <paramref name="seen"/>, or after <paramref name="atMost"/>.</summary>
    Task WaitForChangeAsync(long seen, TimeSpan atMost, CancellationToken cancel);

    /// <summary>Changes when the whole registry was read again. Events before that may have been missed.</summary>
    int Listings { get; }

    /// <summary>Is cancelled when the store has gone back or was replaced. It then has a new token.</summary>
    CancellationToken Replaced { get; }

    /// <summary>Starts the mirror if needed and keeps it running for a while. Returns true if it is up to date within the given time.</summary>
    Task<bool> WaitUntilLiveAsync(TimeSpan atMost, CancellationToken cancel);

    /// <summary>Returns true if the snapshot contains all writes up to <paramref name="index"/> within <paramref name="atMost"/>.</summary>
    Task<bool> WaitForIndexAsync(ulong index, TimeSpan atMost, CancellationToken cancel);

    /// <summary>Returns the machines whose heartbeat is due or overdue.</summary>
    /// <param name="machineIds">The machines of a snapshot. A machine that has vanished since then is due.</param>
    /// <param name="agentTtl">The assumed TTL of objects whose TTL is unknown.</param>
    IReadOnlySet<string> MachinesDue(IEnumerable<string> machineIds, TimeSpan agentTtl);

    /// <summary>Returns the text of a stored unit file, or null if it does not exist.</summary>
    Task<string?> ReadUnitAsync(string hash, CancellationToken cancel);

    /// <summary>Stores the unit file under its hash, and creates or replaces the job.</summary>
    Task CreateJobAsync(string name, StoredUnit unit, TargetState target, CancellationToken cancel);

    Task SetTargetStateAsync(string name, TargetState target, CancellationToken cancel);

    /// <summary>Gives the job a new <see cref="Job.StopId"/>. The caller then writes its desired state.</summary>
    Task MarkStoppedAsync(string name, CancellationToken cancel);

    /// <summary>Changes the desired state of a job, if it still has the present one.</summary>
    Task SwapTargetStateAsync(string name, TargetState present, TargetState wanted, CancellationToken cancel);

    Task ClearStoppedAsync(string name, CancellationToken cancel);

    /// <summary>Returns false if the job did not exist.</summary>
    Task<bool> DestroyJobAsync(string name, CancellationToken cancel);

    /// <summary>Reads the desired state of a unit directly from the store, not from the mirror. Returns null if the unit does not exist.</summary>
    Task<UnitOrder?> ReadOrderAsync(string name, string machineId, CancellationToken cancel);

    /// <summary>Returns the index of the write, or 0 if nothing was written. The mirror may not contain the write yet.</summary>
    Task<ulong> ScheduleAsync(string name, string machineId, CancellationToken cancel);

    Task<ulong> UnscheduleAsync(string name, string machineId, CancellationToken cancel);

    /// <summary>Stores the files and the plan. Returns null, or the other deployment that has taken this number.</summary>
    Task<Deployment?> BeginDeploymentAsync(Deployment deployment, IEnumerable<StoredUnit> files, CancellationToken cancel);

    Task ForgetDeploymentsAsync(IEnumerable<int> numbers, CancellationToken cancel);

    /// <summary>Returns the index of the write, or 0 if the deployment has another progress by now.</summary>
    Task<ulong> AdvanceDeploymentAsync(Deployment deployment, DeployProgress wanted, CancellationToken cancel);

    /// <summary>Returns the index of the write, or 0 if the plan has another revision by now.</summary>
    Task<ulong> ReplanDeploymentAsync(Deployment deployment, ImmutableArray<DeployStep> steps, CancellationToken cancel);

    /// <summary>Gives a job another file, if it still has the present one. A version of null means that the job does not exist.</summary>
    /// <returns>The index of the write, or 0 if the job has another file by now.</returns>
    Task<ulong> ChangeVersionAsync(string name, JobVersion? present, JobVersion? wanted, TargetState firstTarget, CancellationToken cancel);

    /// <summary>Does the same with a file that is not in the registry yet. A new job is launched.</summary>
    Task<ulong> ChangeFileAsync(string name, JobVersion? present, StoredUnit? wanted, CancellationToken cancel);

    /// <summary>Begins, continues or ends a move. Returns the index of the write, or 0 if the registry has another move.</summary>
    Task<ulong> ChangeMoveAsync(Move? present, Move? wanted, CancellationToken cancel);

    /// <summary>Returns the index of the write.</summary>
    Task<ulong> SetPreparationsAsync(ImmutableArray<Preparation> preparations, CancellationToken cancel);

    /// <summary>Begins a drain anew, or ends it with null.</summary>
    Task SetDrainAsync(string machineId, Drain? drain, CancellationToken cancel);

    /// <summary>Returns the index of the write.</summary>
    /// <param name="isRenewal">The write fails if the ticket has expired.</param>
    Task<ulong> SetTicketAsync(string id, Ticket ticket, TimeSpan ttl, bool isRenewal, CancellationToken cancel);

    Task RemoveTicketAsync(string id, CancellationToken cancel);

    /// <summary>Returns the index of the write, or 0 if a user has changed or ended the drain.</summary>
    Task<ulong> ChangeDrainAsync(string machineId, Drain? present, Drain? wanted, CancellationToken cancel);

    /// <summary>Stores the files and the operation, unless its ID is in use.</summary>
    Task BeginOperationAsync(Operation operation, IEnumerable<StoredUnit> files, CancellationToken cancel);

    /// <summary>Stores the operation with the next revision. Returns the index of the write, or 0 if it has another one by now.</summary>
    Task<ulong> ChangeOperationAsync(Operation changed, CancellationToken cancel);

    /// <summary>Returns the index of the write, or 0 if the registry has another restart or stage for this instance.</summary>
    Task<ulong> ChangeRestartAsync(Restart? present, Restart wanted, CancellationToken cancel);

    Task<ulong> WriteAssignmentAsync(string machineId, Assignment assignment, CancellationToken cancel);

    Task RemoveAssignmentAsync(string machineId, CancellationToken cancel);

    /// <summary>Publishes for the duration of the TTL that this machine has launched the unit.</summary>
    Task BeatLaunchedAsync(string name, string machineId, TimeSpan ttl, CancellationToken cancel);

    /// <summary>Removes this machine's launch key. The key of another machine stays, because the unit may have moved there.</summary>
    Task ClearLaunchedAsync(string name, string machineId, CancellationToken cancel);

    /// <param name="state">The state to publish.</param>
    /// <param name="agentTtl">The TTL of the machine's object.</param>
    /// <param name="layout">The layout that selects the keys.</param>
    /// <param name="cancel">Cancels the requests.</param>
    Task PublishStateAsync(PublishedState state, TimeSpan agentTtl, RegistryLayout layout, CancellationToken cancel);

    Task RemoveStateAsync(string name, string machineId, RegistryLayout layout, CancellationToken cancel);

    /// <summary>Records for a day which machine the unit has left. An earlier record stays unless <paramref name="isReplacing"/>.</summary>
    Task NoteDepartureAsync(string name, Departure departure, bool isReplacing, CancellationToken cancel);

    /// <summary>Returns null if the unit has left no machine in the last day.</summary>
    Task<Departure?> FindDepartureAsync(string name, CancellationToken cancel);

    Task NoteFormerMachineAsync(FormerMachine former, CancellationToken cancel);

    Task<bool> IsFormerMachineAsync(string name, string machineId, CancellationToken cancel);

    /// <summary>Returns the former machines of all units, in the order in which they were left.</summary>
    Task<FormerMachine[]> ListFormerMachinesAsync(CancellationToken cancel);

    Task NoteForcedStopAsync(ForcedStop stop, CancellationToken cancel);

    /// <summary>Returns the recent stops that had to kill their unit: the last one of each unit on each machine.</summary>
    Task<ForcedStop[]> ListForcedStopsAsync(CancellationToken cancel);

    /// <summary>Registers a machine and returns the index of the write. Returns null if this ID already has an object.</summary>
    Task<ulong?> RegisterMachineAsync(MachineState machine, TimeSpan ttl, CancellationToken cancel);

    /// <summary>Takes over an object that this machine wrote earlier. Returns null if there is none, or if it changes meanwhile.</summary>
    Task<ulong?> RetakeMachineAsync(MachineState machine, TimeSpan ttl, CancellationToken cancel);

    /// <summary>Returns true if the object of this ID is from another machine, which its instance shows.</summary>
    Task<bool> IsMachineIdTakenAsync(MachineState machine, CancellationToken cancel);

    /// <summary>Renews the machine's object. Returns null if the object is not the one that this machine wrote last.</summary>
    /// <param name="machine">The new value.</param>
    /// <param name="ttl">The TTL of the object.</param>
    /// <param name="index">The index of this machine's last write.</param>
    /// <param name="cancel">Cancels the request.</param>
    Task<ulong?> RefreshMachineAsync(MachineState machine, TimeSpan ttl, ulong index, CancellationToken cancel);

    /// <summary>Removes the machine from the cluster, and records that it will not come back by itself.</summary>
    Task RemoveMachineAsync(string machineId, CancellationToken cancel);

    /// <summary>Records that a vanished machine will not come back.</summary>
    Task ForgetMachineAsync(string machineId, CancellationToken cancel);

    /// <summary>Writes the additional keys of a machine that is back: the address of its API (null for none), and that it is not gone.</summary>
    Task WriteNotesAsync(string machineId, string? apiAddress, CancellationToken cancel);

    /// <summary>Publishes how long the machine's units stay assigned to it after its object has expired. Zero removes the value.</summary>
    Task HoldMachineAsync(string machineId, TimeSpan hold, CancellationToken cancel);

    /// <summary>Names the registry, unless it already has a name.</summary>
    /// <param name="epoch">The name.</param>
    /// <param name="settling">During this time, units are not scheduled to machines where they did not run before. Zero for a new cluster.</param>
    /// <param name="cancel">Cancels the requests.</param>
    Task NameRegistryAsync(string epoch, TimeSpan settling, CancellationToken cancel);

    /// <summary>Returns the name of the registry, or null.</summary>
    Task<string?> ReadEpochAsync(CancellationToken cancel);

    /// <summary>The registry is settling for at least this time, and until <see cref="EndSettlingAsync"/>.</summary>
    Task BeginSettlingAsync(TimeSpan period, CancellationToken cancel);

    Task EndSettlingAsync(CancellationToken cancel);

    /// <summary>Records an operator's confirmation that this registry is the right one. Machines that know another registry then follow it.</summary>
    Task AdoptAsync(CancellationToken cancel);

    /// <summary>
    /// True for a short time after an operator's confirmation. It is false while the registry is settling. The engine does not know yet which units run where,
    /// and its orders would stop units.
    /// </summary>
    Task<bool> IsAdoptedAsync(CancellationToken cancel);

    /// <summary>Sets metadata. An empty value removes a key of the machine's own configuration.</summary>
    Task SetMachineMetadataAsync(string machineId, string key, string value, CancellationToken cancel);

    /// <summary>Returns false if the cluster's engines use a newer protocol than <paramref name="version"/>.</summary>
    Task<bool> AgreeOnEngineVersionAsync(int version, CancellationToken cancel);
}
