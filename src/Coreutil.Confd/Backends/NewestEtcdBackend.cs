using System.Net;
using System.Runtime.CompilerServices;
using Coreutil.Confd.Settings;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.Detection;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Confd.Backends;

/// <summary>
/// The backend of <c>confd etcd</c>. The fork reads etcd's v3 keys, so these count if a server has both APIs. A server without v3 is read
/// with v2. So is coreutil's etcd, so that no file changes when its v3 API is switched on.
/// </summary>
internal sealed class NewestEtcdBackend(EtcdHttpClient http, IBackend v3, IBackend v2) : IBackend
{
    private IBackend? _chosen;

    public async Task<IReadOnlyList<KeyValuePair<string, string>>> GetValuesAsync(KeyRequest request, CancellationToken cancel) =>
        await (await ChooseAsync(cancel)).GetValuesAsync(request, cancel);

    public async IAsyncEnumerable<BackendChange> WatchAsync(string prefix, [EnumeratorCancellation] CancellationToken cancel)
    {
        await foreach (var change in (await ChooseAsync(cancel)).WatchAsync(prefix, cancel))
        {
            yield return change;
        }
    }

    public void Dispose()
    {
        v3.Dispose();
        v2.Dispose();
    }

    private async Task<IBackend> ChooseAsync(CancellationToken cancel)
    {
        try
        {
            return _chosen ??= await new Gateway(http).FindStoreAsync(cancel) switch
            {
                GatewayStore.Own => v3,
                GatewayStore.Shared => v2,
                _ => await ConfirmV2Async(cancel),
            };
        }
        catch (Exception refused) when (refused is EtcdApiException or EtcdUnavailableException or EtcdProtocolException)
        {
            throw EtcdFailure.Of(refused.Message, refused);
        }
    }

    /// <summary>
    /// The v2 keys of an etcd 3 are usually empty, so a proxy that refuses v3 or has no route for a moment must not select them.
    /// </summary>
    private async Task<IBackend> ConfirmV2Async(CancellationToken cancel)
    {
        bool hasV2 = await ApiDetection.HasV2Async(http, cancel);
        var reply = await http.SendAsync(new(HttpMethod.Post, "/v3/cluster/member/list") { Json = "{}", IsRefusalFinal = true }, cancel);
        if (hasV2 && reply.Status == (int)HttpStatusCode.NotFound)
        {
            return v2;
        }

        string node = NodeAddress.WithoutPassword(EtcdHttpClient.Show(reply.Endpoint));
        throw new ConfdException(
            $"{node} answers a request of etcd's v3 API with the status {reply.Status}, but not as etcd does: "
            + "check the node and its proxy, or set --etcd-api v2")
        {
            MayPass = true,
        };
    }
}
