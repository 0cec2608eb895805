using System.Runtime.CompilerServices;
using Coreutil.Confd.Settings;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;

namespace Coreutil.Confd.Backends;

/// <summary>
/// The backend of <c>confd etcd</c>. The fork reads etcd's v3 keys, so these count if a server has both APIs. A server without v3, such
/// as coreutil's, is read with v2.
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
            return _chosen ??= await new Gateway(http).IsServedAsync(cancel) ? v3 : v2;
        }
        catch (Exception refused) when (refused is EtcdApiException or EtcdUnavailableException or EtcdProtocolException)
        {
            throw new ConfdException(refused.Message, refused) { MayPass = refused is EtcdUnavailableException };
        }
    }
}
