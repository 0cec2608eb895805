using System.Collections.Immutable;
using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Jobs.Backups;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Applications;
using Coreutil.Fleet.Registry.Data;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Units;

namespace Coreutil.Fleet.Registry;

/// <summary>The whole registry at one moment, sorted by name.</summary>
public sealed record RegistrySnapshot
{
    public static RegistrySnapshot Empty { get; } = new();

    public ImmutableSortedDictionary<string, MachineState> Machines { get; init; } = Sorted<MachineState>();

    /// <summary>Machines that do not answer but still have keys.</summary>
    public ImmutableSortedDictionary<string, AbsentMachine> Absent { get; init; } = Sorted<AbsentMachine>();

    /// <summary>The last address and host name of each machine, also of those that are absent.</summary>
    public ImmutableSortedDictionary<string, KnownHost> Hosts { get; init; } = Sorted<KnownHost>();

    /// <summary>The ID of the machine on the host of each etcd member.</summary>
    public ImmutableSortedDictionary<string, string> MemberMachines { get; init; } = Sorted<string>();

    /// <summary>The text of each stored <see cref="Baseline"/>. It only tells that the gate has any, because a mirror may lag.</summary>
    public ImmutableSortedDictionary<string, string> Baselines { get; init; } = Sorted<string>();

    /// <summary>The reason for each machine whose member has lately refilled itself from the others.</summary>
    public ImmutableSortedDictionary<string, string> Refills { get; init; } = Sorted<string>();

    public ImmutableSortedDictionary<string, Job> Jobs { get; init; } = Sorted<Job>();

    /// <summary>Jobs with invalid keys, by name, with the fault.</summary>
    public ImmutableSortedDictionary<string, BrokenJob> BrokenJobs { get; init; } = Sorted<BrokenJob>();

    public ImmutableSortedDictionary<string, ImmutableSortedDictionary<string, PublishedState>> StatesByUnit { get; init; } =
        Sorted<ImmutableSortedDictionary<string, PublishedState>>();

    /// <summary>The values of all stored unit files by their hashes, whether a job uses them or not.</summary>
    public ImmutableSortedDictionary<string, string> UnitFiles { get; init; } = Sorted<string>();

    /// <summary>The last assignment of each machine.</summary>
    public ImmutableSortedDictionary<string, StoredAssignment> Assignments { get; init; } = Sorted<StoredAssignment>();

    /// <summary>The drains by the IDs of their machines.</summary>
    public ImmutableSortedDictionary<string, Drain> Drains { get; init; } = Sorted<Drain>();

    /// <summary>The IDs of the machines that take no new units and give their units away.</summary>
    public IEnumerable<string> Drained => Drains.Keys;

    /// <summary>The restarts by their <see cref="Restart.Name"/>, including those that have ended recently.</summary>
    public ImmutableSortedDictionary<string, Restart> Restarts { get; init; } = Sorted<Restart>();

    /// <summary>The operations by their IDs, including those that have ended recently.</summary>
    public ImmutableSortedDictionary<string, Operation> Operations { get; init; } = Sorted<Operation>();

    public Operation? LastReboot =>
        Operations.Values.Where(one => one.Request.Kind == OperationKind.Reboot).MaxBy(one => (one.IsOpen, one.Time));

    public ImmutableArray<Preparation> Preparations { get; init; } = [];

    public Move? Move { get; init; }

    public DataCatalog Data { get; init; } = DataCatalog.Empty;

    public ImmutableSortedDictionary<string, BackupRecord> Backups { get; init; } = Sorted<BackupRecord>();

    /// <summary>The cluster has a setting of <c>--private-ports</c>, on or off.</summary>
    public bool HasPortChoice { get; init; }

    /// <summary>What <c>--network</c> has named, with commas between.</summary>
    public string PublicNetworks { get; init; } = "";

    /// <inheritdoc cref="RegistryKeys.ClusterBackup"/>
    public string? ClusterBackupSecret { get; init; }

    public ClusterBackupState ClusterBackup { get; init; } = new();

    /// <inheritdoc cref="RegistryKeys.Lineage"/>
    public string? RestoredLineage { get; init; }

    /// <summary>The ID of this cluster in its snapshots, and then those of its ancestors. The first ID comes from the epoch.</summary>
    public string[] Lineage => RestoredLineage?.Split(' ') ?? (Epoch is null ? [] : [UnitText.HashOf(Epoch)[..SnapshotOwner.IdLength]]);

    /// <summary>The values of <see cref="RegistryKeys.DataMark"/> by machine.</summary>
    public ImmutableSortedDictionary<string, string> DataMarks { get; init; } = Sorted<string>();

    public ImmutableSortedDictionary<string, StoredSecret> Secrets { get; init; } = Sorted<StoredSecret>();

    /// <summary>The certificates of the routes, by host.</summary>
    public ImmutableSortedDictionary<string, CertificateRecord> Certificates { get; init; } = Sorted<CertificateRecord>();

    /// <summary>The members' copies of images and downloads, by the last part of their keys.</summary>
    public ImmutableSortedDictionary<string, OriginCopy> Copies { get; init; } = Sorted<OriginCopy>();

    /// <summary>Why machines cannot load units yet, by unit and machine.</summary>
    public ImmutableSortedDictionary<string, IReadOnlyDictionary<string, SupplyNote>> SupplyNotes { get; init; } =
        Sorted<IReadOnlyDictionary<string, SupplyNote>>();

    /// <inheritdoc cref="RegistryKeys.NewerUnits"/>
    public bool HasNewerUnits { get; init; }

    /// <summary>The stored records of applications by name. Rules ask <c>AppRecords</c>, which adds the latest results.</summary>
    public ImmutableSortedDictionary<string, AppRecord> Apps { get; init; } = Sorted<AppRecord>();

    /// <summary>The latest deployments by number. The finished ones are only a log, so no rule may depend on them.</summary>
    public ImmutableSortedDictionary<int, Deployment> Deployments { get; init; } = ImmutableSortedDictionary<int, Deployment>.Empty;

    /// <summary>The deployments that are under way, oldest first.</summary>
    public IEnumerable<Deployment> OpenDeployments => Deployments.Values.Where(deployment => !deployment.Progress.IsOver);

    /// <summary>The previews by their IDs.</summary>
    public ImmutableSortedDictionary<string, Preview> Previews { get; init; } = Sorted<Preview>();

    /// <inheritdoc cref="RegistryKeys.RecordFormat"/>
    public string? RecordFormat { get; init; }

    /// <summary>No machine needs the records of 0.7.0 any more, so none is written.</summary>
    public bool IsMigrated => RecordFormat == FormerRecords.Migrated;

    /// <summary>The units that have such records.</summary>
    public ImmutableHashSet<string> FormerUnits { get; init; } = [];

    /// <summary>The previews that have such a record, by their IDs.</summary>
    public ImmutableSortedDictionary<string, Preview> FormerPreviews { get; init; } = Sorted<Preview>();

    public string? EngineVersion { get; init; }

    public ImmutableSortedDictionary<string, Ticket> Tickets { get; init; } = Sorted<Ticket>();

    /// <summary>The published states, sorted by unit and machine.</summary>
    public IEnumerable<PublishedState> States => StatesByUnit.Values.SelectMany(states => states.Values);

    /// <summary>The sorted IDs of the machines that vanished without a normal shutdown.</summary>
    public IEnumerable<string> LostMachines => Absent.Keys
        .Concat(States.Select(state => state.MachineId))
        .Concat(Jobs.Values.Select(job => job.TargetMachine).OfType<string>())
        .Where(id => !Machines.ContainsKey(id) && Absent.GetValueOrDefault(id) is not { IsGone: true })
        .Distinct(StringComparer.Ordinal)
        .Order(StringComparer.Ordinal);

    public AlertLedger Alerts { get; init; } = AlertLedger.Empty;

    /// <summary>Null while no alerts are sent.</summary>
    public AlertSetting? AlertSetting { get; init; }

    /// <summary>The recorded events by their slot, as text.</summary>
    public ImmutableSortedDictionary<string, string> EventBatches { get; init; } = Sorted<string>();

    /// <summary>The recorded changes of users by their slot, as text.</summary>
    public ImmutableSortedDictionary<string, string> ChangeBatches { get; init; } = Sorted<string>();

    /// <summary>The layout that the registered machines need.</summary>
    public RegistryLayout Layout { get; init; }

    /// <summary>The name of this registry. Null until a coreutil engine has led.</summary>
    public string? Epoch { get; init; }

    /// <summary>The registry lost its data recently. Machines may still have to publish the units that they run.</summary>
    public bool IsSettling { get; init; }

    /// <summary>Returns the version that a new unit gets, or null if the secret is not set.</summary>
    public SecretVersion? CurrentSecret(string name) => Secrets.GetValueOrDefault(name)?.Current;

    /// <summary>Returns the copies of images and downloads on the machines that can hand them out.</summary>
    public IEnumerable<OriginCopy> ListPresentCopies() => Copies.Values.Where(copy => Machines.ContainsKey(copy.Machine));

    /// <summary>Returns the host name of a present or an absent machine, or else its ID.</summary>
    public string NameOf(string machineId) => HostOf(machineId).Name is { Length: > 0 } name ? name : machineId;

    /// <inheritdoc cref="AppRecord.ClosedSince"/>
    public DateTimeOffset? ClosedSince(string? app) => app is null ? null : Apps.GetValueOrDefault(app)?.ClosedSince;

    /// <summary>Returns what is known of the host of a present or an absent machine.</summary>
    public KnownHost HostOf(string id)
    {
        if (Machines.TryGetValue(id, out var machine))
        {
            return new(machine.PublicIp, machine.HostName) { HasIngress = machine.Ingress is not null };
        }

        // An engine of an earlier release records only the last sight, so that can be the newer address.
        var recorded = Hosts.GetValueOrDefault(id) ?? new("", "");
        return Absent.GetValueOrDefault(id)?.LastSight is { } sight ? recorded with { PublicIp = sight.PublicIp } : recorded;
    }

    public Preview? FindPreview(string? app) => Previews.Values.FirstOrDefault(preview => preview.App == app && !preview.IsRemoved);

    /// <summary>Returns the preview to which a unit belongs, or for which it runs.</summary>
    public Preview? FindPreviewOf(Job job) => FindPreview(job.App ?? job.Requirements.RunsFor);

    public bool IsOfPreview(Job job) => !Previews.IsEmpty && FindPreviewOf(job) is not null;

    public StoredUnit? FindFile(string? hash) =>
        UnitFiles.TryGetValue(hash ?? "", out string? value) && RegistryJson.ReadUnit(value) is { } text ? new(hash!, text) : null;

    public IEnumerable<PublishedState> StatesOf(string unit) => StatesByUnit.TryGetValue(unit, out var states) ? states.Values : [];

    /// <summary>
    /// Returns the current state of a job. It is inactive until the job's machine publishes a state, and launched once that machine has launched the unit. The
    /// current state is never stored.
    /// </summary>
    public TargetState CurrentStateOf(Job job)
    {
        if (job.TargetMachine is not { } machine || !StatesByUnit.TryGetValue(job.Name, out var states) || !states.ContainsKey(machine))
        {
            return TargetState.Inactive;
        }

        return job.LaunchedOn == machine ? TargetState.Launched : TargetState.Loaded;
    }

    public static ImmutableSortedDictionary<string, T> Sorted<T>() => ImmutableSortedDictionary.Create<string, T>(StringComparer.Ordinal);
}

/// <summary>The value of an assignment's key. It is parsed on first use, because only the engine reads it.</summary>
public sealed class StoredAssignment(string text)
{
    public string Text => text;

    /// <summary>Null if the text is invalid.</summary>
    public Assignment? Orders => field ??= RegistryJson.ReadAssignment(Text);
}

/// <summary>A unit's state on one machine, as that machine published it.</summary>
public sealed record PublishedState(string UnitName, string MachineId, UnitState State, string UnitHash)
{
    /// <summary>The <see cref="MachineState.Instance"/> that has published it. Null in upstream's layout.</summary>
    public string? Instance { get; init; }

    /// <summary>Null unless <see cref="StaleStates"/> has made the state unknown.</summary>
    public Staleness? Staleness { get; init; }

    /// <summary>The container that the unit runs. Null if there is none, or if Docker does not answer.</summary>
    public Container? Container { get; init; }

    /// <summary>
    /// The reason why the unit is active but not healthy, or why it is waiting, or null. It continues a sentence that begins with the
    /// unit's name.
    /// </summary>
    public string? Trouble { get; init; }

    /// <summary>The <c>HOST:PORT</c> of a unit with <c>Port=</c>, while it is healthy.</summary>
    public string? Endpoint { get; init; }

    /// <summary>Takes the place of <see cref="Endpoint"/> while the unit is busy, frozen, stopping or a standby.</summary>
    public Withdrawal? Withdrawal { get; init; }

    public bool IsBusy => Withdrawal?.Reason == WithdrawalReason.Busy;

    public bool IsLingering => Withdrawal?.IsLingering == true;

    public bool IsStandby => Withdrawal?.Reason == WithdrawalReason.Standby;

    /// <summary>Null unless the unit passes <c>CheckPrimary=</c>. A claim that began later has a higher number.</summary>
    public long? PrimaryClaim { get; init; }

    /// <summary>Why a check that passes proves little, or null. It continues a sentence that begins with the unit's name.</summary>
    public string? CheckWarning { get; init; }

    /// <summary>The code of <see cref="Trouble"/>.</summary>
    public TroubleCode? TroubleCode { get; init; }

    /// <summary>The unit is launched, but was stopped together with another one, and starts again after that one.</summary>
    public bool IsWaiting => TroubleCode == Registry.TroubleCode.WaitsForStart;

    /// <summary>
    /// What became of the agent's start of a unit that is down. It is null while the unit is not down, while the agent does not want it to
    /// run, and if the machine runs fleet 1.0.
    /// </summary>
    public StartResult? Start { get; init; }

    /// <summary>Null unless the unit is fenced. Its machine will then have stopped it this long after its own object has expired.</summary>
    public TimeSpan? FenceWait { get; init; }

    /// <summary>For a unit with repair settings: its restarts since it was last healthy for a long time.</summary>
    public int Failures { get; init; }

    /// <summary>The unit keeps ending soon after its restarts, even if it is active at this moment. Only the overview uses it.</summary>
    public bool IsInCrashLoop { get; init; }
}

/// <param name="UnitHash">The unit file of the job, or null if it is unknown.</param>
public sealed record BrokenJob(string Fault, string? UnitHash);

/// <summary>A machine whose object is missing.</summary>
/// <param name="IsGone">The machine will not come back. It removed its object itself, or an operator declared it gone. Otherwise it is late.</param>
/// <param name="HasNotes">The machine has additional keys of coreutil that are no longer needed.</param>
/// <param name="Hold">How long its units stay assigned to it, because they may still run there. The machine published this time itself.</param>
public sealed record AbsentMachine(bool IsGone, bool HasNotes, TimeSpan Hold = default)
{
    /// <summary>Null until an engine has noticed the loss.</summary>
    public LastSight? LastSight { get; init; }
}

/// <summary>The address and the host name of a machine. An unknown text is empty.</summary>
public sealed record KnownHost(string PublicIp, string Name)
{
    /// <summary>A user has forgotten or removed the machine, which is more than a shutdown says. Its return replaces the record.</summary>
    public bool IsForgotten { get; init; }

    public bool HasIngress { get; init; }
}

/// <summary>When and where a vanished machine was last seen.</summary>
public sealed record LastSight(DateTimeOffset Time, string PublicIp);
