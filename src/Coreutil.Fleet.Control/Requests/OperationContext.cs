using Coreutil.Fleet.Api;
using Coreutil.Fleet.Deployments;
using Coreutil.Fleet.Engine;
using Coreutil.Fleet.Messages;
using Coreutil.Fleet.Overview;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Reservations.Queue;
using Coreutil.Fleet.Secrets;
using Coreutil.Fleet.Uploads;
using static Coreutil.Fleet.Api.FleetApiException;

namespace Coreutil.Fleet.Requests;

/// <summary>What all classes of this folder need for one request: the registry, the caller, and the settings of this fleetd.</summary>
/// <param name="ReadAsync">Returns the present registry.</param>
internal sealed record OperationContext(IRegistry Registry, Func<CancellationToken, Task<RegistrySnapshot>> ReadAsync, TimeProvider Time)
{
    /// <summary>An abort races with the writes of the engine, so it tries this often.</summary>
    public const int AbortAttempts = 10;

    /// <inheritdoc cref="IFleetApi.Files"/>
    public IFilesApi? Files { get; init; }

    /// <summary>Null with --driver=etcd and on a worker. The values of secrets are then not checked.</summary>
    public SecretKeys? Key { get; init; }

    public Requester Requester { get; init; }

    /// <summary>The settings of this fleetd, which stand for those of the leader.</summary>
    public EngineSettings Engine { get; init; } = new();

    /// <summary>Adds a change that the caller has not named to the history.</summary>
    public Action<string> RecordSideEffect { get; init; } = _ => { };

    public CommandQueue Queue => new(Registry, ReadAsync, Time, Requester);

    public SecretCheck SecretCheck => new(Registry, Key, Time);

    public CommandLock NewLock() => new(Registry, ReadAsync, Time, Requester);

    /// <summary>Carries out a change under the lock. A dry run writes nothing, so it neither waits nor reserves.</summary>
    public async Task<T> PassAsync<T>(bool isDryRun, Func<RegistrySnapshot, Change<T>> prepare, CancellationToken cancel)
    {
        if (isDryRun)
        {
            var change = prepare(await ReadAsync(cancel));
            return await change.CarryOutAsync(cancel);
        }

        return await NewLock().PassAsync(prepare, cancel);
    }

    /// <summary>Reads the registry, and refuses the request if upstream's fleetd still runs on a machine.</summary>
    public async Task<RegistrySnapshot> ReadNativeAsync(CancellationToken cancel)
    {
        var snapshot = await ReadAsync(cancel);
        ThrowIfRefused(OperationRules.WhyNotNative(snapshot), ErrorCode.TooOld);
        return snapshot;
    }

    public async Task<EtcdHealth> ReadEtcdAsync(CancellationToken cancel) =>
        Engine.Etcd is null ? EtcdHealth.Unchecked : await Engine.Etcd.ReadAsync(cancel);

    /// <summary>Gives the engine a moment before the next look at the registry.</summary>
    public Task PauseAsync(CancellationToken cancel) => Task.Delay(TimeSpan.FromMilliseconds(100), Time, cancel);
}
