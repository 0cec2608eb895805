using System.Runtime.CompilerServices;
using Coreutil.Core.Tasks;

namespace Coreutil.Etcd.Client.Detection;

/// <summary>Keys whose API is not known before the first request, because only the server knows which one it offers.</summary>
/// <param name="choose">Asks the server. The choice is kept. If it fails, the next request asks again.</param>
/// <param name="likely">The API to use without asking, until a server does not know it. Null: ask before the first request.</param>
public sealed class DeferredKeys(Func<CancellationToken, Task<IKeysApi>> choose, IKeysApi? likely = null) : IKeysApi
{
    private readonly Turns _choices = new();
    private IKeysApi? _chosen;

    public bool ReportsExpiry => (_chosen ?? likely)?.ReportsExpiry ?? true;

    public CancellationToken Replaced => (_chosen ?? likely)?.Replaced ?? CancellationToken.None;

    public Task<KeyResponse> GetAsync(string key, GetOptions options, CancellationToken cancel) => AskAsync(keys => keys.GetAsync(key, options, cancel), cancel);

    public Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel) =>
        AskAsync(keys => keys.SetAsync(key, value, options, cancel), cancel);

    public Task<KeyResponse> CreateInOrderAsync(string directory, string value, TimeSpan? ttl, CancellationToken cancel) =>
        AskAsync(keys => keys.CreateInOrderAsync(directory, value, ttl, cancel), cancel);

    public Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel) => AskAsync(keys => keys.DeleteAsync(key, options, cancel), cancel);

    public Task<string[]> RenewAsync(KeyValuePair<string, string>[] values, TimeSpan ttl, CancellationToken cancel) =>
        AskAsync(keys => keys.RenewAsync(values, ttl, cancel), cancel);

    public async IAsyncEnumerable<KeyEvents> WatchAsync(string key, bool isRecursive, ulong firstIndex, [EnumeratorCancellation] CancellationToken cancel)
    {
        await using var watch = await AskAsync(keys => BeginAsync(keys.WatchAsync(key, isRecursive, firstIndex, cancel), cancel), cancel);
        do
        {
            yield return watch.Current;
        }
        while (await watch.MoveNextAsync());
    }

    /// <summary>Waits for the first events, because only then it is known that the server has this API.</summary>
    private static async Task<IAsyncEnumerator<KeyEvents>> BeginAsync(IAsyncEnumerable<KeyEvents> events, CancellationToken cancel)
    {
        var watch = events.GetAsyncEnumerator(cancel);
        try
        {
            await watch.MoveNextAsync();
            return watch;
        }
        catch
        {
            await watch.DisposeAsync();
            throw;
        }
    }

    private async Task<T> AskAsync<T>(Func<IKeysApi, Task<T>> ask, CancellationToken cancel)
    {
        if (_chosen is null && likely is not null)
        {
            try
            {
                return await ask(likely);
            }
            catch (EtcdProtocolException other) when (other.IsUnknownPath)
            {
                await ChooseAsync(cancel);
            }
        }

        return await ask(_chosen ?? await ChooseAsync(cancel));
    }

    private async Task<IKeysApi> ChooseAsync(CancellationToken cancel)
    {
        using var turn = await _choices.TakeAsync(cancel);
        return _chosen ??= await choose(cancel);
    }
}
