using System.Net;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Etcd.Client.Detection;

/// <summary>Finds out which API a server offers. etcd 2 has only v2, etcd 3.6 has only v3, and others may have both.</summary>
public static class ApiDetection
{
    /// <exception cref="EtcdUnavailableException">No server answers.</exception>
    public static async Task<ApiVersion> FindAsync(EtcdHttpClient http, CancellationToken cancel) =>
        await HasV2Async(http, cancel) || await new Gateway(http).FindStoreAsync(cancel) == GatewayStore.None
            ? ApiVersion.V2
            : ApiVersion.V3;

    public static async Task<bool> HasV2Async(EtcdHttpClient http, CancellationToken cancel)
    {
        var reply = await http.SendAsync(new(HttpMethod.Get, "/v2/members") { IsProbe = true }, cancel);
        return reply.Status != (int)HttpStatusCode.NotFound;
    }

    /// <summary>Returns the keys of an API. For <see cref="ApiVersion.Auto"/>, it is v2 until a server does not have it.</summary>
    public static IKeysApi KeysOf(EtcdHttpClient http, ApiVersion version, TimeProvider time) => KeysOf(http, version, time, new());

    /// <param name="restores">Both APIs share it, because a watch takes its token before the API is known.</param>
    private static IKeysApi KeysOf(EtcdHttpClient http, ApiVersion version, TimeProvider time, RestoreDetector restores) => version switch
    {
        ApiVersion.V2 => new KeysApi(http) { Restores = restores },
        ApiVersion.V3 => new GatewayKeys(new(http) { Restores = restores }, time),
        _ => new DeferredKeys(
            async cancel => KeysOf(http, await FindAsync(http, cancel), time, restores),
            likely: KeysOf(http, ApiVersion.V2, time, restores)),
    };
}
