using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Detection;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Fleet.Registry;

/// <summary>
/// Finds the API of etcd that holds the registry. etcd 3.0 to 3.5 may have two stores, one for each API. Two fleetd that use different stores would run each unit
/// twice. Each fleetd therefore uses the store that has the registry. Before there is one, the first fleetd records its choice in the v3 store, which all these
/// servers have, and the others follow it.
/// </summary>
/// <param name="http">The connection to etcd.</param>
/// <param name="paths">The names of the registry's keys.</param>
/// <param name="wanted">The configured API.</param>
/// <param name="time">The clock.</param>
public sealed class RegistryHome(EtcdHttpClient http, RegistryKeys paths, ApiVersion wanted, TimeProvider time)
{
    /// <summary>Returns the keys of the registry. The first request finds the API.</summary>
    /// <param name="isMember">True for a fleetd, which records the choice. False for a client, which only follows it.</param>
    public IKeysApi Keys(bool isMember) =>
        WithSafeWrites(new DeferredKeys(cancel => FindAsync(isMember, cancel)), paths, http.Choice, time);

    /// <summary>A value of the registry for which machines compete names its writer, so each can recognize its own.</summary>
    public static IKeysApi WithSafeWrites(IKeysApi keys, RegistryKeys paths, EndpointChoice endpoints, TimeProvider time)
    {
        var revocable = new RevocableCreations(keys, paths.Revocations);
        return new ConditionalWrites(new RetryingWrites(revocable, endpoints, time) { RecognizesValues = true });
    }

    private async Task<IKeysApi> FindAsync(bool isMember, CancellationToken cancel)
    {
        var gateway = Gateway.WithGrpc(http, time);
        var store = await gateway.FindStoreAsync(cancel);
        if (store == GatewayStore.None && wanted == ApiVersion.V3)
        {
            throw new RegistryConflictException(
                "etcd_api is v3, but etcd does not offer this API: use etcd 3.4 or later, or set etcd_api to auto");
        }

        if (store != GatewayStore.Own)
        {
            // etcd 2 and coreutil's etcd have only one store. All fleetd use v2 for it, because only that API has real directories.
            return new KeysApi(http) { IsBatching = true };
        }

        try
        {
            return await FindInBothAsync(new(gateway, time), isMember, cancel);
        }
        catch (EtcdException denied) when (denied.Error.Code == EtcdErrorCode.Unauthorized && (wanted == ApiVersion.V2 || (wanted == ApiVersion.Auto && !http.HasUser)))
        {
            // The two APIs have separate users, and this fleet has none in v3. With a user it is not clear which store is meant, because the password may be wrong.
            if (!await ApiDetection.HasV2Async(http, cancel))
            {
                throw;
            }

            return new KeysApi(http);
        }
    }

    private static string Word(ApiVersion version) => version == ApiVersion.V2 ? "v2" : "v3";

    /// <summary>The version of the engines can expire, and upstream fleet writes no epoch.</summary>
    private async Task<bool> HasRegistryAsync(IKeysApi keys, CancellationToken cancel) =>
        (await TryReadAsync(keys, paths.EngineVersion, cancel) ?? await TryReadAsync(keys, paths.Epoch, cancel)) is not null;

    /// <summary>Uses the store that has the registry. The record decides only before there is a registry, because anybody may be able to write it.</summary>
    private async Task<IKeysApi> FindInBothAsync(GatewayKeys store, bool isMember, CancellationToken cancel)
    {
        string? record = await TryReadAsync(store, paths.Api, cancel);
        bool hasV2 = await ApiDetection.HasV2Async(http, cancel);
        bool isInV2 = hasV2 && await HasRegistryAsync(new KeysApi(http), cancel);
        bool isInV3 = await HasRegistryAsync(store, cancel);
        var chosen = (isInV2, isInV3) switch
        {
            (true, true) => throw new RegistryConflictException(
                $"both APIs of etcd have a registry {paths.Root}, and units could run twice: remove the wrong one with etcdctl --etcd-api v2 (or v3) rm --recursive {paths.Root}"),
            (true, false) => ApiVersion.V2,
            (false, true) => ApiVersion.V3,
            _ => record switch { "v2" => ApiVersion.V2, "v3" => ApiVersion.V3, _ => wanted != ApiVersion.Auto ? wanted : hasV2 ? ApiVersion.V2 : ApiVersion.V3 },
        };
        if (wanted != ApiVersion.Auto && wanted != chosen)
        {
            throw new RegistryConflictException(
                $"etcd_api is {Word(wanted)}, but the machines of {paths.Root} use the API {Word(chosen)} of etcd: set etcd_api to auto or {Word(chosen)}. "
                + $"If no fleetd uses it any more, run: etcdctl --etcd-api v3 rm {paths.Api}");
        }

        if (chosen == ApiVersion.V2 && !hasV2 && record == "v2")
        {
            throw new RegistryConflictException(
                $"the machines of {paths.Root} use the API v2, which this etcd does not serve: start etcd 3.5 or older with --enable-v2, "
                + "and move the registry as docs/guides/move-registry.md describes");
        }

        if (isMember && record != Word(chosen))
        {
            try
            {
                await store.SetAsync(paths.Api, Word(chosen), record is null ? new(PrevExist: false) : new(PrevValue: record), cancel);
            }
            catch (EtcdException other) when (other.Error.Code is EtcdErrorCode.NodeExist or EtcdErrorCode.TestFailed or EtcdErrorCode.KeyNotFound)
            {
                // Another fleetd was faster, and may have chosen differently.
                return await FindInBothAsync(store, isMember, cancel);
            }
        }

        return chosen == ApiVersion.V2 ? new KeysApi(http) : store;
    }

    private static async Task<string?> TryReadAsync(IKeysApi keys, string key, CancellationToken cancel) => (await keys.FindAsync(key, cancel))?.Value;
}

/// <summary>This fleetd would use another registry than the rest of the cluster. It must end.</summary>
public sealed class RegistryConflictException(string message) : Exception(message);
