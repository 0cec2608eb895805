using System.Globalization;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Machines;
using Coreutil.Fleet.Registry.Watching;
using Coreutil.Fleet.Releases;
using Coreutil.Fleet.Settings;

namespace Coreutil.Fleet.Registry;

/// <summary>The registry in etcd. It writes to etcd and reads from the mirror.</summary>
public sealed partial class EtcdRegistry(IKeysApi keys, RegistryKeys paths, RegistryMirror mirror) : IRegistry
{
    // How long a writer waits until the mirror contains its write. After that, it reads the older state, like a caller on another machine.
    private static readonly TimeSpan _longestEcho = TimeSpan.FromSeconds(1);

    // Long enough for every machine to see the confirmation, and short enough that no machine follows a wrong registry later.
    private static readonly TimeSpan _adoption = TimeSpan.FromMinutes(10);

    private static readonly TimeSpan _lastDepartureTtl = TimeSpan.FromDays(1);

    public TimeSpan DepartureTtl { get; init; } = FleetConfig.DefaultDepartureTtl;

    public RegistrySnapshot Snapshot => mirror.Snapshot;

    public GateStore Gate => new(keys, paths);

    public (RegistrySnapshot Snapshot, RegistryChanges? Changes) TakeChanges() => mirror.TakeChanges();

    public bool IsLive => mirror.IsLive;

    public long Version => mirror.Version;

    public IReadOnlySet<string> MachinesDue(IEnumerable<string> machineIds, TimeSpan agentTtl) => mirror.MachinesDue(machineIds, agentTtl);

    public int Listings => mirror.Listings;

    public CancellationToken Replaced => keys.Replaced;

    public Task<bool> WaitUntilLiveAsync(TimeSpan atMost, CancellationToken cancel) => mirror.WaitUntilLiveAsync(atMost, cancel);

    public Task<bool> WaitForIndexAsync(ulong index, TimeSpan atMost, CancellationToken cancel) => mirror.WaitForIndexAsync(index, atMost, cancel);

    // Use a quorum read, because the file may have just been written on another member.
    public async Task<string?> ReadUnitAsync(string hash, CancellationToken cancel) =>
        await TryReadAsync(paths.Unit(hash), new(IsQuorum: true), cancel) is { } json ? RegistryJson.ReadUnit(json) : null;

    public Task WaitForChangeAsync(long seen, TimeSpan atMost, CancellationToken cancel) => mirror.WaitForChangeAsync(seen, atMost, cancel);

    public async Task CreateJobAsync(string name, StoredUnit unit, TargetState target, CancellationToken cancel)
    {
        // A file that no job uses may be removed at any time, so it is checked before the job exists, and afterwards.
        if (!IsStored(unit))
        {
            await StoreUnitAsync(unit, cancel);
        }

        // Lower the desired state first. Otherwise the unit could briefly run with its new file.
        if (target != TargetState.Launched
            && TargetStateNames.Parse(await TryReadAsync(paths.TargetState(name), new(IsQuorum: true), cancel)) > target)
        {
            await SetTargetStateAsync(name, target, cancel);
        }

        await BeginRunsAsync(name, record: null, cancel);
        await keys.SetAsync(paths.JobObject(name), RegistryJson.WriteJobObject(name, JobVersion.Of(unit.Hash)), new(), cancel);
        var written = await keys.SetAsync(paths.TargetState(name), target.ToWireName(), new(), cancel);
        if (!await mirror.WaitForIndexAsync(written.Node.ModifiedIndex, _longestEcho, cancel) || !IsStored(unit))
        {
            await StoreUnitAsync(unit, cancel);
        }
    }

    public Task SetTargetStateAsync(string name, TargetState target, CancellationToken cancel) =>
        EchoAsync(keys.SetAsync(paths.TargetState(name), target.ToWireName(), new(), cancel), cancel);

    public async Task MarkStoppedAsync(string name, CancellationToken cancel)
    {
        if ((await ReadJobKeysAsync(name, cancel)).GetValueOrDefault(paths.TargetState(name)) is { } target)
        {
            await keys.SetAsync(paths.Stopped(name), target.ModifiedIndex.ToString(CultureInfo.InvariantCulture), new(), cancel);
        }
    }

    public Task SwapTargetStateAsync(string name, TargetState present, TargetState wanted, CancellationToken cancel) =>
        SwapAsync(paths.TargetState(name), text => text == present.ToWireName(), wanted.ToWireName(), cancel);

    public Task ClearStoppedAsync(string name, CancellationToken cancel) => TryDeleteAsync(paths.Stopped(name), new(), cancel);

    public Task<bool> DestroyJobAsync(string name, CancellationToken cancel) =>
        TryDeleteAsync(paths.Job(name), new(IsRecursive: true), cancel);

    public async Task<UnitOrder?> ReadOrderAsync(string name, string machineId, CancellationToken cancel)
    {
        var leaves = await ReadJobKeysAsync(name, cancel);
        return Value(paths.JobObject(name)) is { } stored && RegistryJson.ReadJobVersion(stored)?.On(machineId) is { } hash
            ? new(new(name, hash, TargetStateNames.Parse(Value(paths.TargetState(name))) ?? TargetState.Inactive), Value(paths.Target(name)))
            : null;

        string? Value(string key) => leaves.GetValueOrDefault(key)?.Value;
    }

    public async Task<ulong> ScheduleAsync(string name, string machineId, CancellationToken cancel)
    {
        // With an outdated mirror, the job may already have a machine. The next pass sees that.
        return await keys.SwapAsync(paths.Target(name), found: null, machineId, cancel);
    }

    public async Task<ulong> UnscheduleAsync(string name, string machineId, CancellationToken cancel)
    {
        // The job may be on another machine by now, or on none. The next pass then decides again.
        return await SingleKeys.TryWriteAsync(() => keys.DeleteAsync(paths.Target(name), new(PrevValue: machineId), cancel));
    }

    public async Task<ulong> WriteAssignmentAsync(string machineId, Assignment assignment, CancellationToken cancel) =>
        (await keys.SetAsync(paths.Assignment(machineId), RegistryJson.WriteAssignment(assignment), new(), cancel)).Node.ModifiedIndex;

    public Task RemoveAssignmentAsync(string machineId, CancellationToken cancel) => TryDeleteAsync(paths.Assignment(machineId), new(), cancel);

    public Task BeatLaunchedAsync(string name, string machineId, TimeSpan ttl, CancellationToken cancel) =>
        keys.SetAsync(paths.Heartbeat(name), machineId, new(Ttl: ttl), cancel);

    public Task ClearLaunchedAsync(string name, string machineId, CancellationToken cancel) =>
        TryDeleteAsync(paths.Heartbeat(name), new(PrevValue: machineId), cancel);

    public async Task PublishStateAsync(PublishedState state, TimeSpan agentTtl, RegistryLayout layout, CancellationToken cancel)
    {
        string json = RegistryJson.WriteState(state);
        var ttl = layout.StateTtl(agentTtl);
        if (layout.HasSingleState())
        {
            await keys.SetAsync(paths.LegacyState(state.UnitName), json, new(Ttl: ttl), cancel);
        }

        // The state keeps a fenced unit from starting elsewhere for as long as its fleetd is stopped.
        bool isLasting = state.FenceWait is not null && layout == RegistryLayout.Native;
        await keys.SetAsync(paths.State(state.UnitName, state.MachineId), json, new(Ttl: isLasting ? null : ttl), cancel);
    }

    public async Task RemoveStateAsync(string name, string machineId, RegistryLayout layout, CancellationToken cancel)
    {
        if (layout.HasSingleState())
        {
            await TryDeleteAsync(paths.LegacyState(name), new(), cancel);
        }

        await TryDeleteAsync(paths.State(name, machineId), new(), cancel);
    }

    public async Task NoteDepartureAsync(string name, Departure departure, bool isReplacing, CancellationToken cancel)
    {
        try
        {
            var ttl = DepartureTtl < _lastDepartureTtl ? DepartureTtl : _lastDepartureTtl;
            SetOptions options = new(Ttl: ttl, PrevExist: isReplacing ? null : false);
            await keys.SetAsync(paths.Departure(name), RegistryJson.WriteDeparture(departure), options, cancel);
        }
        catch (EtcdException noted) when (noted.Error.Code == EtcdErrorCode.NodeExist)
        {
            // The earlier record stays.
        }
    }

    public async Task<Departure?> FindDepartureAsync(string name, CancellationToken cancel) =>
        await TryReadAsync(paths.Departure(name), new(IsQuorum: true), cancel) is { } json ? RegistryJson.ReadDeparture(json) : null;

    public Task NoteFormerMachineAsync(FormerMachine former, CancellationToken cancel) =>
        former.WriteAsync(keys, paths, DepartureTtl, cancel);

    /// <summary>The value decides, because the rights of a worker are checked against the value that it writes.</summary>
    public async Task<bool> IsFormerMachineAsync(string name, string machineId, CancellationToken cancel) =>
        await TryReadAsync(paths.FormerMachine(name, machineId), new(IsQuorum: true), cancel) is { } json
        && RegistryJson.ReadDeparture(json)?.MachineId == machineId;

    public async Task<FormerMachine[]> ListFormerMachinesAsync(CancellationToken cancel) =>
    [
        .. (await keys.ListFilesAsync(paths.Departures, cancel)).OrderBy(node => node.ModifiedIndex)
            .Select(node => RegistryJson.ReadFormerMachine(node.Key, node.Value ?? "")).OfType<FormerMachine>(),
    ];

    public Task<ulong?> RegisterMachineAsync(MachineState machine, TimeSpan ttl, CancellationToken cancel) =>
        TrySetMachineAsync(machine, new(Ttl: ttl, PrevExist: false), cancel);

    public async Task<ulong?> RetakeMachineAsync(MachineState machine, TimeSpan ttl, CancellationToken cancel)
    {
        if (await keys.FindAsync(paths.MachineObject(machine.Id), cancel) is not { } current || !IsWrittenBy(machine, current))
        {
            return null;
        }

        return await TrySetMachineAsync(machine, new(Ttl: ttl, PrevIndex: current.ModifiedIndex), cancel);
    }

    public async Task<bool> IsMachineIdTakenAsync(MachineState machine, CancellationToken cancel) =>
        await keys.FindAsync(paths.MachineObject(machine.Id), cancel) is { } current && !IsWrittenBy(machine, current);

    public Task<ulong?> RefreshMachineAsync(MachineState machine, TimeSpan ttl, ulong index, CancellationToken cancel) =>
        TrySetMachineAsync(machine, new(Ttl: ttl, PrevIndex: index), cancel);

    public async Task RemoveMachineAsync(string machineId, CancellationToken cancel)
    {
        await MarkGoneAsync(machineId, cancel);
        await TryDeleteAsync(paths.MachineObject(machineId), new(), cancel);
    }

    public async Task ForgetMachineAsync(string machineId, CancellationToken cancel)
    {
        string? text = await TryReadAsync(paths.Host(machineId), new(IsQuorum: true), cancel);
        var host = (text is null ? null : RegistryJson.ReadHost(text)) ?? new("", "");
        await keys.SetAsync(paths.Host(machineId), RegistryJson.WriteHost(host with { IsForgotten = true }), new(), cancel);
        await MarkGoneAsync(machineId, cancel);
    }

    public Task MarkGoneAsync(string machineId, CancellationToken cancel) =>
        EchoAsync(keys.SetAsync(paths.MachineGone(machineId), "true", new(), cancel), cancel);

    public async Task WriteNotesAsync(string machineId, string? apiAddress, CancellationToken cancel)
    {
        await TryDeleteAsync(paths.MachineGone(machineId), new(), cancel);
        await TryDeleteAsync(paths.MachineLost(machineId), new(), cancel);
        if (apiAddress is null)
        {
            await TryDeleteAsync(paths.MachineApi(machineId), new(), cancel);
        }
        else
        {
            await keys.SetAsync(paths.MachineApi(machineId), apiAddress, new(), cancel);
        }
    }

    public Task HoldMachineAsync(string machineId, TimeSpan hold, CancellationToken cancel) => hold > TimeSpan.Zero
        ? keys.SetAsync(paths.MachineHold(machineId), Holds.Write(hold), new(), cancel)
        : TryDeleteAsync(paths.MachineHold(machineId), new(), cancel);

    public async Task NameRegistryAsync(string epoch, TimeSpan settling, CancellationToken cancel)
    {
        if (settling > TimeSpan.Zero)
        {
            await BeginSettlingAsync(LimitSettling(settling), cancel);
        }

        try
        {
            await EchoAsync(keys.SetAsync(paths.Epoch, epoch, new(PrevExist: false), cancel), cancel);
        }
        catch (EtcdException named) when (named.Error.Code == EtcdErrorCode.NodeExist)
        {
            // Another engine was faster.
        }
    }

    /// <summary>An adoption counts only after the settling, so it must last longer.</summary>
    public static TimeSpan LimitSettling(TimeSpan period) => period < _adoption / 2 ? period : _adoption / 2;

    public async Task<string?> ReadEpochAsync(CancellationToken cancel) =>
        (await keys.FindAsync(paths.Epoch, new(IsQuorum: true), cancel))?.Value;

    public async Task BeginSettlingAsync(TimeSpan period, CancellationToken cancel)
    {
        await keys.SetAsync(paths.Unsettled, PreviousRelease.Revision.ToString(CultureInfo.InvariantCulture), new(), cancel);
        await keys.SetAsync(paths.Settling, "true", new(Ttl: period), cancel);
    }

    public Task EndSettlingAsync(CancellationToken cancel) => TryDeleteAsync(paths.Unsettled, new(), cancel);

    public Task AdoptAsync(CancellationToken cancel) => keys.SetAsync(paths.Adopted, "true", new(Ttl: _adoption), cancel);

    public async Task<bool> IsAdoptedAsync(CancellationToken cancel) =>
        await TryReadAsync(paths.Adopted, new(IsQuorum: true), cancel) is not null
        && await TryReadAsync(paths.Settling, new(IsQuorum: true), cancel) is null
        && !await IsUnsettledAsync(cancel);

    public Task SetMachineMetadataAsync(string machineId, string key, string value, CancellationToken cancel) =>
        EchoAsync(keys.SetAsync(paths.MachineMetadata(machineId, key), value, new(), cancel), cancel);

    public async Task<bool> AgreeOnEngineVersionAsync(int version, CancellationToken cancel)
    {
        string? stored = await TryReadAsync(paths.EngineVersion, new(), cancel);
        if (stored is not null && (!int.TryParse(stored, NumberStyles.Integer, CultureInfo.InvariantCulture, out int current) || current >= version))
        {
            return current == version || current is BarringVersion or LastingBar;
        }

        // Another engine may write at the same moment. The next read then shows its value.
        string own = version.ToString(CultureInfo.InvariantCulture);
        SetOptions unchanged = stored is null ? new(PrevExist: false) : new(PrevValue: stored);
        return await SingleKeys.TryWriteAsync(() => keys.SetAsync(paths.EngineVersion, own, unchanged, cancel)) > 0;
    }

    /// <summary>The key does not count under a leader of fleet 1.0, because that one would never remove it.</summary>
    private async Task<bool> IsUnsettledAsync(CancellationToken cancel)
    {
        if (await TryReadAsync(paths.Unsettled, new(IsQuorum: true), cancel) is null)
        {
            return false;
        }

        string? lease = await TryReadAsync(paths.Lease, new(IsQuorum: true), cancel);
        return lease is null || RegistryJson.ReadLease(lease).IsNative;
    }

    private async Task<string?> TryReadAsync(string key, GetOptions options, CancellationToken cancel) =>
        await keys.FindAsync(key, options, cancel) is { } node ? node.Value ?? "" : null;

    /// <summary>True if the mirror shows all keys that <see cref="StoreUnitAsync"/> writes.</summary>
    private bool IsStored(StoredUnit unit)
    {
        var snapshot = Snapshot;
        return IsLive && snapshot.UnitFiles.ContainsKey(unit.Hash) && (snapshot.HasNewerUnits || !unit.NeedsNewerFleetd);
    }

    private async Task StoreUnitAsync(StoredUnit unit, CancellationToken cancel)
    {
        if (unit.NeedsNewerFleetd)
        {
            await keys.SetAsync(paths.NewerUnits, "true", new(), cancel);
        }

        try
        {
            await keys.SetAsync(paths.Unit(unit.Hash), RegistryJson.WriteUnit(unit), new(PrevExist: false), cancel);
        }
        catch (EtcdException known) when (known.Error.Code == EtcdErrorCode.NodeExist)
        {
            // Another job has or had the same text.
        }
    }

    private static bool IsWrittenBy(MachineState machine, KeyNode stored) =>
        RegistryJson.ReadMachine(machine.Id, stored.Value ?? "") is { Instance: [_, ..] instance } && instance == machine.Instance;

    private async Task<ulong?> TrySetMachineAsync(MachineState machine, SetOptions options, CancellationToken cancel)
    {
        string key = paths.MachineObject(machine.Id);
        string value = RegistryJson.WriteMachine(machine);
        ulong index = await SingleKeys.TryWriteAsync(() => EchoAsync(keys.SetAsync(key, value, options, cancel), cancel));
        return index > 0 ? index : null;
    }

    private async Task<bool> TryDeleteAsync(string key, DeleteOptions options, CancellationToken cancel)
    {
        try
        {
            await EchoAsync(keys.DeleteAsync(key, options, cancel), cancel);
            return true;
        }
        catch (EtcdException missing) when (missing.Error.Code is EtcdErrorCode.KeyNotFound or EtcdErrorCode.TestFailed)
        {
            return false;
        }
    }

    private async Task<KeyResponse> EchoAsync(Task<KeyResponse> write, CancellationToken cancel)
    {
        var response = await write;
        await mirror.WaitForIndexAsync(response.Node.ModifiedIndex, _longestEcho, cancel);
        return response;
    }
}
