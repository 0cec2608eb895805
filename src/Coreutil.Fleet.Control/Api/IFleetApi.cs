using System.Collections.Immutable;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Scheduling;
using Coreutil.Fleet.Uploads;
using Coreutil.Units;
using Coreutil.Units.Files;

namespace Coreutil.Fleet.Api;

/// <summary>A unit in the v1 API. <see cref="CurrentState"/> is null for a global unit that was requested by name.</summary>
public sealed record UnitEntry(string Name, string? CurrentState, string DesiredState, string? MachineId, ImmutableArray<UnitOption> Options)
{
    public UnitFile File => new(Options);
}

public sealed record MachineEntry(string Id, string? PrimaryIp, ImmutableSortedDictionary<string, string> Metadata)
{
    /// <summary>The host name. Empty if the machine does not report it.</summary>
    public string Name { get; init; } = "";
}

public sealed record UnitStateEntry(string Name, string MachineId, string Hash, string LoadState, string ActiveState, string SubState)
{
    public Activity Activity => TroubleCode == Registry.TroubleCode.Queued ? Activity.Queued : UnitState.ActivityOf(ActiveState);

    public bool IsLoaded => UnitState.LoadingOf(LoadState) == LoadStatus.Loaded;

    /// <summary>How often systemd or unitd restarted the unit automatically since its last start. Only coreutil's fleetd reports it.</summary>
    public int Restarts { get; init; }

    /// <summary>The container that the unit runs. Only coreutil's fleetd reports it.</summary>
    public Container? Container { get; init; }

    /// <summary>The reason why the unit is active but not healthy. Only coreutil's fleetd reports it.</summary>
    public string? Trouble { get; init; }

    /// <summary>The code of <see cref="Trouble"/>.</summary>
    public TroubleCode? TroubleCode { get; init; }

    /// <inheritdoc cref="PublishedState.Start"/>
    public StartResult? Start { get; init; }

    /// <inheritdoc cref="PublishedState.PrimaryClaim"/>
    public long? PrimaryClaim { get; init; }
}

/// <summary>Explains why a unit is on its machine, or why it has no machine.</summary>
/// <param name="Summary">One sentence that explains the placement.</param>
/// <param name="Machines">Each machine, with the reason why the unit cannot run there.</param>
public sealed record PlacementReport(string UnitName, string? MachineId, string Summary, ImmutableArray<MachineVerdict> Machines)
{
    /// <summary>The failure that prevents the agent from working on the unit, or null.</summary>
    public string? Failure { get; init; }

    /// <summary>
    /// One sentence that says whether an operation may stop the unit now. Null if the unit should not run, or has no machine.
    /// </summary>
    public string? Stop { get; init; }

    /// <summary>The other units that stop with this one, because they need it.</summary>
    public ImmutableArray<string> Dependents { get; init; } = [];

    /// <summary>Returns the summary. For a unit without a machine, a line follows for each machine that does not fit.</summary>
    public string Describe() => Summary + string.Concat(
        from machine in Machines
        where MachineId is null && machine.Obstacle is not null
        select $"\n  {machine.MachineId}: {machine.Obstacle}");
}

/// <summary>Lost machines and waiting units. The lists of fleet 1.0 leave them out.</summary>
/// <param name="Machines">Machines that vanished without a normal shutdown.</param>
/// <param name="Units">Units that should run but have no machine.</param>
public sealed record AbsenceReport(ImmutableArray<LostMachine> Machines, ImmutableArray<WaitingUnit> Units)
{
    /// <summary>The IDs of the machines that take no units.</summary>
    public ImmutableArray<string> Drained { get; init; } = [];

    /// <summary>Machines that have left or were forgotten, while the registry still knows their hosts.</summary>
    public ImmutableArray<LostMachine> Away { get; init; } = [];
}

/// <param name="Id">The machine's ID.</param>
/// <param name="PrimaryIp">Null if it is no longer known.</param>
/// <param name="LastSeen">Null until an engine has noticed the loss.</param>
/// <param name="Name">The host name. Empty if it is not known.</param>
public sealed record LostMachine(string Id, string? PrimaryIp, DateTimeOffset? LastSeen, string Name = "");

public sealed record WaitingUnit(string Name, string Reason);

/// <summary>The API refused the request or did not answer. The message has the wording of upstream fleet's client.</summary>
public sealed class FleetApiException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>The next step for the user, or null if the message already names it.</summary>
    public string? Advice { get; init; }

    /// <summary>An <see cref="ErrorCode"/>.</summary>
    public string Code { get; init; } = ErrorCode.Conflict;

    /// <summary>Nothing has begun, and the same request may succeed later.</summary>
    public bool IsBusy => Code == ErrorCode.Busy;

    /// <summary>What a busy request waits for.</summary>
    public Blocker? Blocker { get; init; }

    /// <summary>fleetd has answered, but it cannot use etcd.</summary>
    public bool IsUnavailable { get; init; }

    internal static FleetApiException Busy(Blocker blocker) => new($"{blocker}") { Code = ErrorCode.Busy, Blocker = blocker };

    internal static FleetApiException NotFound(string reason) => new(reason) { Code = ErrorCode.NotFound };

    internal static FleetApiException Invalid(string reason) => new(reason) { Code = ErrorCode.Invalid };

    public static void ThrowIfRefused(string? reason, string code = ErrorCode.Conflict)
    {
        if (reason is not null)
        {
            throw new FleetApiException(reason) { Code = code };
        }
    }
}

/// <summary>
/// The client side of fleet's v1 API, as fleetctl's commands need it. The last members are additions of coreutil. They return null or false if upstream fleetd
/// answers, or if the machine's own fleetd cannot be reached.
/// </summary>
public interface IFleetApi
{
    IOperationsApi Operations { get; }

    IQueueApi Queue { get; }

    ISecretsApi Secrets { get; }

    IDataApi Data { get; }

    /// <summary>Null without a fleetd.</summary>
    IFilesApi? Files { get; }

    Task<ImmutableArray<MachineEntry>> ListMachinesAsync(CancellationToken cancel);

    Task<ImmutableArray<UnitEntry>> ListUnitsAsync(CancellationToken cancel);

    Task<ImmutableArray<UnitStateEntry>> ListStatesAsync(CancellationToken cancel);

    /// <summary>Returns the states of one unit, one for each machine.</summary>
    Task<ImmutableArray<UnitStateEntry>> FindStatesAsync(string name, CancellationToken cancel);

    /// <summary>Returns null if the unit does not exist.</summary>
    Task<UnitEntry?> FindUnitAsync(string name, CancellationToken cancel);

    /// <summary>Creates the unit, replaces its options, or (without options) changes its desired state.</summary>
    Task PutUnitAsync(string name, string desiredState, ImmutableArray<UnitOption>? options, CancellationToken cancel);

    /// <summary>Returns false if the unit did not exist.</summary>
    Task<bool> DeleteUnitAsync(string name, CancellationToken cancel);

    /// <summary>Returns what the cluster would say of a command, and changes nothing. fleet 1.0 has no objection.</summary>
    Task<Verdict> JudgeAsync(AdmissionRequest request, CancellationToken cancel);

    /// <summary>Returns the output of <c>systemctl status</c> for the unit on that machine, and its exit code.</summary>
    Task<(string Text, int ExitCode)?> ReadStatusAsync(string name, string machineId, CancellationToken cancel);

    /// <summary>Returns the unit's journal lines on that machine.</summary>
    Task<IAsyncEnumerable<string>?> OpenJournalAsync(string name, string machineId, JournalQuery query, CancellationToken cancel);

    /// <summary>Returns the machine that the unit has left last, or null if it has left none in the last day.</summary>
    Task<Departure?> FindDepartureAsync(string name, CancellationToken cancel);

    /// <inheritdoc cref="IRegistry.ListFormerMachinesAsync"/>
    Task<FormerMachine[]> ListFormerMachinesAsync(CancellationToken cancel);

    /// <inheritdoc cref="IRegistry.ListForcedStopsAsync"/>
    Task<ForcedStop[]> ListForcedStopsAsync(CancellationToken cancel);

    /// <summary>Asks for the stop of a unit that is only loaded, and that another unit has started.</summary>
    Task<bool> StopLoadedAsync(string name, CancellationToken cancel);

    /// <summary>Restarts the unit on that machine, regardless of its desired state. Used for global units.</summary>
    Task<bool> RestartOnAsync(string name, string machineId, CancellationToken cancel);

    Task<PlacementReport?> ExplainAsync(string name, CancellationToken cancel);

    Task<Availability?> ReadAvailabilityAsync(CancellationToken cancel);

    Task<ClusterOverview?> ReadOverviewAsync(CancellationToken cancel);

    Task<AbsenceReport?> FindAbsencesAsync(CancellationToken cancel);

    /// <summary>Declares that a lost machine will not come back, so that its units can move.</summary>
    Task<bool> ForgetMachineAsync(string machineId, CancellationToken cancel);

    /// <summary>Declares that this registry is the right one. Machines that worked for another registry then follow it.</summary>
    Task<bool> AdoptRegistryAsync(CancellationToken cancel);
}
