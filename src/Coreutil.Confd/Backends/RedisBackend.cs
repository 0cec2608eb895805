using System.Runtime.CompilerServices;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;
using Coreutil.Core.Tasks;

namespace Coreutil.Confd.Backends;

/// <summary>Reads and watches the keys of redis (confd.md §8).</summary>
internal sealed class RedisBackend(RedisNodes nodes, string separator, TimeProvider time) : IBackend
{
    /// <summary>A refused subscription is tried again after so many checks, because the user may get the right.</summary>
    private const int LooksAfterRefusal = 12;

    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan _look = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _longestPause = TimeSpan.FromSeconds(5);

    public async Task<IReadOnlyList<KeyValuePair<string, string>>> GetValuesAsync(KeyRequest request, CancellationToken cancel)
    {
        using var limit = new Deadline(_patience, time, cancel);
        try
        {
            using var connection = await nodes.ConnectAsync(limit.Token);
            // Extend the time limit with each answer, so that only a silent server is given up, regardless of the number of keys.
            connection.Heard = () => limit.Restart();
            var keys = new RedisKeys(connection, separator);
            var pairs = new List<KeyValuePair<string, string>>();
            foreach (string key in request.Keys)
            {
                pairs.AddRange(await keys.ReadAsync(GoText.FromUtf16(key), limit.Token));
            }

            return pairs;
        }
        catch (Exception failure) when (IsFailure(failure) || (failure is OperationCanceledException && !cancel.IsCancellationRequested))
        {
            throw new ConfdException($"redis: {Describe(failure)}", failure)
            {
                MayPass = failure is not RedisException,
                Refusal = failure is RedisException { IsLoginRefused: true } ? CredentialRefusal.Uncounted : null,
            };
        }
    }

    /// <summary>
    /// Watches redis with key space notifications (notify-keyspace-events) and a check every few seconds. The checks are necessary because the notifications
    /// may be disabled, and because redis does not repeat those sent while confd was connecting. A check without changes ends after the comparison.
    /// </summary>
    public async IAsyncEnumerable<BackendChange> WatchAsync(string prefix, [EnumeratorCancellation] CancellationToken cancel)
    {
        var pause = _firstPause;
        while (true)
        {
            var (connection, failure, isRefused, isLoginRefused) = await TrySubscribeAsync(cancel);
            if (isRefused && failure is not null)
            {
                for (int look = 0; look < LooksAfterRefusal; look++)
                {
                    yield return BackendChange.Polled(failure);
                    await Task.Delay(_look, time, cancel);
                }

                continue;
            }

            using (connection)
            {
                Task<object?>? notice = null;
                while (failure is null)
                {
                    pause = _firstPause;
                    yield return new BackendChange(Key: null);
                    notice ??= connection!.ReadAsync(cancel);
                    failure = await NextAsync(notice, cancel);
                    notice = notice.IsCompleted ? null : notice;
                }
            }

            yield return new BackendChange(null, failure) { RefusesCredentials = isLoginRefused };
            await Task.Delay(pause, time, cancel);
            pause = pause + pause < _longestPause ? pause + pause : _longestPause;
        }
    }

    public void Dispose()
    {
        // Each request closes its own connection.
    }

    private static bool IsFailure(Exception failure) => failure is IOException or RedisException;

    private static string Describe(Exception failure) =>
        failure is OperationCanceledException { InnerException: not RedisException } ? "no answer in time" : failure.Message;

    /// <summary>A refusal need not concern the keys, because ACLs limit channels and commands apart from them.</summary>
    private async Task<(RedisConnection? Connection, string? Failure, bool IsRefused, bool IsLoginRefused)> TrySubscribeAsync(
        CancellationToken cancel)
    {
        using var limit = new Deadline(_patience, time, cancel);
        RedisConnection? connection = null;
        try
        {
            connection = await nodes.ConnectAsync(limit.Token);
            await connection.AskAsync(limit.Token, "PSUBSCRIBE", "__keyevent@*__:*");
            return (connection, null, false, false);
        }
        catch (Exception failure) when (IsFailure(failure) || failure is OperationCanceledException)
        {
            connection?.Dispose();
            cancel.ThrowIfCancellationRequested();
            bool isRefused = connection is not null && failure is RedisException { Code: RedisException.NoPermission or "ERR" };
            return (null, $"redis: {Describe(failure)}", isRefused, failure is RedisException { IsLoginRefused: true });
        }
    }

    /// <summary>Waits for a notification or the next check. Returns the reason if the connection is lost.</summary>
    private async Task<string?> NextAsync(Task notice, CancellationToken cancel)
    {
        try
        {
            using var look = CancellationTokenSource.CreateLinkedTokenSource(cancel);
            await await Task.WhenAny(notice, Task.Delay(_look, time, look.Token));
            await look.CancelAsync();
            return null;
        }
        catch (Exception failure) when (IsFailure(failure))
        {
            return $"redis: {Describe(failure)}";
        }
    }
}
