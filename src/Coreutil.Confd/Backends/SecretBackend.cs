using System.Runtime.CompilerServices;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Core.Go;
using Coreutil.Core.Secrets;

namespace Coreutil.Confd.Backends;

/// <summary>Keeps the secrets of a store out of all messages, and replaces its watch by reads at the interval.</summary>
/// <param name="mask">The store adds its secrets to it.</param>
internal sealed class SecretBackend(ISecretStore store, RefusedCredentials refused, SecretMask mask, TimeSpan interval, TimeProvider time)
    : IBackend
{
    private static readonly TimeSpan _shortestInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _longestInterval = TimeSpan.FromDays(1);

    /// <summary>Resources of a watch are read at the same time, and would each log in.</summary>
    private readonly SemaphoreSlim _turn = new(1);

    public async Task<IReadOnlyList<KeyValuePair<string, string>>> GetValuesAsync(KeyRequest request, CancellationToken cancel)
    {
        await _turn.WaitAsync(cancel);
        try
        {
            var pairs = await refused.GuardAsync(() => store.ReadAsync(request.Keys, cancel));
            return [.. pairs.Select(pair => KeyValuePair.Create(GoText.FromUtf16(pair.Key), GoText.FromUtf16(pair.Value)))];
        }
        finally
        {
            _turn.Release();
        }
    }

    public async IAsyncEnumerable<BackendChange> WatchAsync(string prefix, [EnumeratorCancellation] CancellationToken cancel)
    {
        var pause = TimeSpan.FromTicks(Math.Clamp(interval.Ticks, _shortestInterval.Ticks, _longestInterval.Ticks));
        while (true)
        {
            yield return new BackendChange(Key: null);
            await Task.Delay(pause, time, cancel);
        }
    }

    public Task KeepLoginAsync(CancellationToken cancel) => store.KeepLoginAsync(cancel);

    public string HideSecrets(string message) => mask.Hide(message);

    public void Dispose()
    {
        store.Dispose();
        _turn.Dispose();
    }
}
