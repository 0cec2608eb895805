using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Detection;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Applets.Etcdctl;

/// <summary>A connection to a cluster. If the API is not known yet, the first request finds it.</summary>
internal sealed class EtcdctlClient(EtcdHttpClient http, ApiVersion api, TimeProvider time) : IDisposable
{
    public EtcdHttpClient Http => http;

    public IKeysApi Keys => new RetryingWrites(ApiDetection.KeysOf(http, api, time), http.Choice, time);

    /// <summary>Returns keys whose watches continue at another member if theirs fails.</summary>
    /// <param name="onSilence">Gets the cause if a watch has to wait because no member is up to date.</param>
    public IKeysApi WatchedKeys(Action<string> onSilence) =>
        new ResumingKeys(new(Keys, http.Choice, GuardedKeys.UsualLimit, time, onSilence));

    public async Task<IMembersApi> MembersAsync(CancellationToken cancel) => await IsV3Async(cancel) ? new GatewayMembers(http) : new MembersApi(http);

    public async Task<IAuthApi> AuthAsync(CancellationToken cancel) => await IsV3Async(cancel) ? new GatewayAuth(new(http)) : new AuthApi(http);

    /// <summary>Everybody may ask this over the v2 API. Over the v3 API the only sign is that this client logs in.</summary>
    public async Task<bool> IsAuthenticationOnAsync(CancellationToken cancel)
    {
        if (await IsV3Async(cancel))
        {
            return http.HasUser;
        }

        var reply = await http.SendAsync(new(HttpMethod.Get, "/v2/auth/enable"), cancel);
        return reply.IsSuccess && reply.Body.AsSpan().IndexOf("\"enabled\":true"u8) >= 0;
    }

    /// <summary>Asks for the higher default quota. Other servers lack the route, so its answer does not matter.</summary>
    public async Task BeginImportAsync(CancellationToken cancel)
    {
        try
        {
            await http.SendAsync(new(HttpMethod.Put, "/v2/import"), cancel);
        }
        catch (EtcdUnavailableException)
        {
            // The first write reports it, together with its key.
        }
    }

    public void Dispose() => http.Dispose();

    public async Task<bool> IsV3Async(CancellationToken cancel) =>
        (api == ApiVersion.Auto ? await ApiDetection.FindAsync(http, cancel) : api) == ApiVersion.V3;
}
