using System.Collections.Immutable;
using Coreutil.Core.Releases;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Admission;
using Coreutil.Fleet.Alerts;
using Coreutil.Fleet.Data.Requests;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Registry.Records;
using Coreutil.Fleet.Requests;
using Coreutil.Fleet.Requests.Operations;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Uploads;
using Coreutil.Units;
using Coreutil.Units.Files;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Fleet.Api.Client;

/// <summary>Implements the API directly on the registry (fleetctl --driver=etcd), for clusters whose fleetd cannot be reached.</summary>
public sealed class RegistryApi : IFleetApi, IGuardedApi, IDisposable
{
    private readonly EtcdHttpClient? _http;
    private readonly IKeysApi _keys;
    private readonly RegistryKeys _layout;
    private readonly EtcdRegistry _registry;
    private readonly TimeProvider _time = TimeProvider.System;
    private readonly Func<CancellationToken, Task<RegistrySnapshot>>? _read;
    private readonly EtcdSurvey _etcd;
    private readonly Requester _requester = new(TicketId: Guid.NewGuid().ToString("N"));

    /// <exception cref="FleetApiException">The TLS files cannot be used.</exception>
    public RegistryApi(EtcdClientOptions options, ApiVersion api, string prefix)
    {
        try
        {
            _http = new(options);
        }
        catch (TlsFilesException unusable)
        {
            throw new FleetApiException(unusable.Message, unusable);
        }

        _layout = new(prefix);
        _keys = new RegistryHome(_http, _layout, api, TimeProvider.System).Keys(isMember: false);

        // The mirror does not run. This class reads the registry itself, and its writes do not wait for the mirror.
        _registry = new(Guarded(_keys), _layout, new(_keys, _layout, TimeProvider.System, NullLogger.Instance));
        _etcd = new(new(_http), new(_http, _keys, _layout), TimeProvider.System);
    }

    /// <summary>Works on a simulated store.</summary>
    /// <param name="read">Returns the present registry.</param>
    internal RegistryApi(
        IKeysApi keys, RegistryKeys layout, TimeProvider time, Func<CancellationToken, Task<RegistrySnapshot>> read,
        EtcdSurvey? etcd = null)
    {
        (_keys, _layout, _time, _read) = (keys, layout, time, read);
        _registry = new(Guarded(keys), layout, new(keys, layout, time, NullLogger.Instance));
        _etcd = etcd ?? new(_ => Task.FromResult(EtcdHealth.Unknown("a simulated store has no members")), time);
    }

    public Func<CancellationToken, Task> BeforeChange { get; set; } = _ => Task.CompletedTask;

    public IOperationsApi Operations => Changes;

    public IQueueApi Queue => new CommandQueue(_registry, ReadAsync, _time, _requester);

    /// <summary>Only a simulation has them.</summary>
    public IFilesApi? Files { get; internal init; }

    public IDataApi Data => new RegistryData(_registry, ReadAsync, _time) { Requester = _requester };

    public ISecretsApi Secrets => new RegistrySecrets(_registry, ReadAsync, Changes.Key, _time) { Requester = _requester };

    /// <summary>Only a simulation has one, because the key must not leave the machines.</summary>
    internal SecretKey? Key { get; init; }

    /// <inheritdoc cref="Engine.EngineSettings.KeptDeployments"/>
    internal int KeptDeployments { get; init; } = Deployment.Kept;

    private RegistryOperations Changes => field ??= new(_registry, ReadAsync, _time)
    {
        Files = Files,
        Key = Key is null ? null : new(Key),
        Requester = _requester,
        Engine = new() { Etcd = _etcd, KeptDeployments = KeptDeployments },
    };

    public void Dispose() => _http?.Dispose();

    public async Task<RunningRelease[]> ListReleasesAsync(CancellationToken cancel)
    {
        var native = (await ReadAsync(cancel)).Machines.Values.Where(machine => machine.IsNative);
        return [.. native.Select(machine => new RunningRelease($"Machine({machine.Id})", machine.CoreutilVersion))];
    }

    /// <summary>Returns the newest fleet version among the machines. fleetctl compares it with its own version.</summary>
    public async Task<Version?> FindNewestVersionAsync(CancellationToken cancel) =>
        (await ReadAsync(cancel)).Machines.Values.Select(machine => Version.TryParse(machine.Version.Split('+', '-')[0], out var version) ? version : null).Max();

    public async Task<ImmutableArray<MachineEntry>> ListMachinesAsync(CancellationToken cancel) =>
        [.. (await ReadAsync(cancel)).Machines.Values.Select(
            machine => new MachineEntry(machine.Id, machine.PublicIp, machine.Metadata) { Name = machine.HostName })];

    public async Task<ImmutableArray<UnitEntry>> ListUnitsAsync(CancellationToken cancel)
    {
        var snapshot = await ReadAsync(cancel);
        return [.. snapshot.Jobs.Values.Select(job => EntryOf(snapshot, job, isListed: true))];
    }

    public async Task<ImmutableArray<UnitStateEntry>> ListStatesAsync(CancellationToken cancel) =>
        [.. (await ReadAsync(cancel)).States.Select(state => new UnitStateEntry(
            state.UnitName, state.MachineId, state.UnitHash, state.State.LoadState, state.State.ActiveState, state.State.SubState)
        {
            Restarts = state.State.Restarts,
            Trouble = state.Trouble,
            TroubleCode = state.TroubleCode,
            Start = state.Start,
            PrimaryClaim = state.PrimaryClaim,
            Container = state.Container,
        })];

    public async Task<ImmutableArray<UnitStateEntry>> FindStatesAsync(string name, CancellationToken cancel) =>
        [.. (await ListStatesAsync(cancel)).Where(state => state.Name == name)];

    public async Task<UnitEntry?> FindUnitAsync(string name, CancellationToken cancel)
    {
        var snapshot = await ReadAsync(cancel);
        return snapshot.Jobs.TryGetValue(name, out var job) ? EntryOf(snapshot, job, isListed: false) : null;
    }

    public async Task PutUnitAsync(string name, string desiredState, ImmutableArray<UnitOption>? options, CancellationToken cancel)
    {
        var snapshot = await ReadAsync(cancel);
        var change = UnitChange.Judge(name, new(name, desiredState, options ?? []), snapshot, out var refusal)
            ?? throw new FleetApiException(refusal!.Message);
        await RegistryCall.RunAsync(Changes.ChangeUnitAsync(name, change, snapshot, cancel));
    }

    public Task<Verdict> JudgeAsync(AdmissionRequest request, CancellationToken cancel) => Changes.JudgeAsync(request, cancel);

    public async Task<bool> StopLoadedAsync(string name, CancellationToken cancel)
    {
        var snapshot = await ReadAsync(cancel);
        if (snapshot.Jobs.GetValueOrDefault(name) is { TargetState: not TargetState.Inactive })
        {
            await RegistryCall.RunAsync(() => UnitChange.Stop.WriteAsync(name, _registry, snapshot, cancel));
        }

        return true;
    }

    public Task<bool> DeleteUnitAsync(string name, CancellationToken cancel) =>
        RegistryCall.RunAsync(_registry.DestroyJobAsync(name, cancel));

    public async Task<(string Text, int ExitCode)?> ReadStatusAsync(string name, string machineId, CancellationToken cancel)
    {
        using var machine = await FindMachineAsync(machineId, cancel);
        return machine is null ? null : await machine.ReadStatusAsync(name, machineId, cancel);
    }

    public Task<IAsyncEnumerable<string>?> OpenJournalAsync(string name, string machineId, JournalQuery query, CancellationToken cancel) =>
        Task.FromResult<IAsyncEnumerable<string>?>(null);

    public Task<Departure?> FindDepartureAsync(string name, CancellationToken cancel) =>
        RegistryCall.RunAsync(_registry.FindDepartureAsync(name, cancel));

    public Task<FormerMachine[]> ListFormerMachinesAsync(CancellationToken cancel) =>
        RegistryCall.RunAsync(_registry.ListFormerMachinesAsync(cancel));

    public Task<ForcedStop[]> ListForcedStopsAsync(CancellationToken cancel) =>
        RegistryCall.RunAsync(_registry.ListForcedStopsAsync(cancel));

    public async Task<bool> RestartOnAsync(string name, string machineId, CancellationToken cancel)
    {
        await BeforeChange(cancel);
        using var machine = await FindMachineAsync(machineId, cancel);
        return machine is not null && await machine.RestartOnAsync(name, machineId, cancel);
    }

    public async Task<PlacementReport?> ExplainAsync(string name, CancellationToken cancel)
    {
        var snapshot = await ReadAsync(cancel);
        if (!snapshot.Jobs.TryGetValue(name, out var job))
        {
            throw FleetApiException.NotFound("unit does not exist");
        }

        return PlacementReports.Of(snapshot, job);
    }

    public async Task<ClusterOverview?> ReadOverviewAsync(CancellationToken cancel) =>
        AlertRules.OverviewOf(await ReadAsync(cancel), await _etcd.ReadAsync(cancel));

    public async Task<Availability?> ReadAvailabilityAsync(CancellationToken cancel) => Availability.Of(await ReadAsync(cancel));

    public async Task<AbsenceReport?> FindAbsencesAsync(CancellationToken cancel) => Absences.Of(await ReadAsync(cancel));

    public async Task<bool> ForgetMachineAsync(string machineId, CancellationToken cancel)
    {
        await RegistryCall.RunAsync(() => _registry.ForgetMachineAsync(machineId, cancel));
        return true;
    }

    public async Task<bool> AdoptRegistryAsync(CancellationToken cancel)
    {
        await RegistryCall.RunAsync(() => _registry.AdoptAsync(cancel));
        return true;
    }

    private static UnitEntry EntryOf(RegistrySnapshot snapshot, Job job, bool isListed) => new(
        job.Name,
        job.IsGlobal && !isListed ? null : snapshot.CurrentStateOf(job).ToWireName(),
        job.TargetState.ToWireName(),
        job.TargetMachine,
        UnitText.Read(job.Unit.Text));

    private GuardedKeys Guarded(IKeysApi keys) => new(keys, cancel => BeforeChange(cancel));

    private async Task<FleetApiClient?> FindMachineAsync(string machineId, CancellationToken cancel) =>
        (await ReadAsync(cancel)).Machines.GetValueOrDefault(machineId)?.ApiAddress is { } address ? new(new(address)) : null;

    public Task<RegistrySnapshot> ReadAsync(CancellationToken cancel) =>
        RegistryCall.RunAsync(_read is null ? RegistryTree.ReadAsync(_keys, _layout, cancel) : _read(cancel));
}
