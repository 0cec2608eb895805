using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Detection;
using Coreutil.Etcd.Client.Failover;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Applets.Etcdctl;

/// <summary>A connection to a cluster. If the API is not known yet, the first request finds it.</summary>
internal sealed class EtcdctlClient(EtcdHttpClient http, ApiVersion api, TimeProvider time) : IDisposable
{
    public EtcdHttpClient Http => http;

    public IKeysApi Keys => ApiDetection.KeysOf(http, api, time);

    /// <summary>Returns keys whose watches continue at another member if theirs fails.</summary>
    /// <param name="onSilence">Gets the cause if a watch has to wait because no member is up to date.</param>
    public IKeysApi WatchedKeys(Action<string> onSilence) =>
        new ResumingKeys(new(Keys, http.Choice, GuardedKeys.UsualLimit, time, onSilence));

    public async Task<IMembersApi> MembersAsync(CancellationToken cancel) => await IsV3Async(cancel) ? new GatewayMembers(http) : new MembersApi(http);

    public async Task<IAuthApi> AuthAsync(CancellationToken cancel) => await IsV3Async(cancel) ? new GatewayAuth(new(http)) : new AuthApi(http);

    public void Dispose() => http.Dispose();

    private async Task<bool> IsV3Async(CancellationToken cancel) => (api == ApiVersion.Auto ? await ApiDetection.FindAsync(http, cancel) : api) == ApiVersion.V3;
}
