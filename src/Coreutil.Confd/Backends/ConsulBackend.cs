using System.Collections.Concurrent;
using System.Globalization;
using System.Runtime.CompilerServices;
using Coreutil.Confd.Settings;
using Coreutil.Core.Go;

namespace Coreutil.Confd.Backends;

/// <summary>
/// Reads Consul's key-value store over HTTP, with recursive lists and blocking queries. Each query uses the X-Consul-Index of the previous one.
/// </summary>
internal sealed class ConsulBackend(ConsulNodes nodes, TimeProvider time, Action<string> warn) : IBackend
{
    /// <summary>Also the pause between two queries, which Consul's documentation of blocking queries asks for.</summary>
    private static readonly TimeSpan _firstPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan _longestPause = TimeSpan.FromSeconds(5);

    /// <summary>Consul answers a blocking query after at most five minutes, plus up to a sixteenth of this time to spread the load.</summary>
    private static readonly TimeSpan _longestPoll = TimeSpan.FromMinutes(6);
    private static readonly TimeSpan _patience = TimeSpan.FromSeconds(10);

    private readonly ConcurrentDictionary<string, bool> _partlyHidden = new(StringComparer.Ordinal);

    public async Task<IReadOnlyList<KeyValuePair<string, string>>> GetValuesAsync(KeyRequest request, CancellationToken cancel)
    {
        var pairs = new List<KeyValuePair<string, string>>();
        foreach (string key in request.Keys)
        {
            var answer = await ListAsync(key, cancel);
            if (!HasValues(answer, key))
            {
                // Consul leaves out of a list what the token may not read. The second list covers a right that was granted in between.
                string? refusal = await FindRefusalAsync(key.TrimEnd('/'), cancel);
                answer = refusal is null ? await ListAsync(key, cancel) : throw Hidden(key, refusal);
            }

            pairs.AddRange(answer.Pairs);
        }

        return pairs;
    }

    public async IAsyncEnumerable<BackendChange> WatchAsync(string prefix, [EnumeratorCancellation] CancellationToken cancel)
    {
        ulong index = 0;
        var pause = _firstPause;
        while (true)
        {
            var (next, change) = await QueryAsync(prefix, index, cancel);
            if (next != index)
            {
                yield return change;
            }

            if (next is { } found)
            {
                // An index that decreases means that the server's state was restored. Start again from 0 (the same documentation).
                index = found < index ? 0 : found;
                pause = _firstPause;
                await Task.Delay(pause, time, cancel);
            }
            else
            {
                index = 0;
                await Task.Delay(pause, time, cancel);
                pause = pause + pause < _longestPause ? pause + pause : _longestPause;
            }
        }
    }

    public void Dispose() => nodes.Dispose();

    private static string PathOf(string key) => $"/v1/kv/{string.Join('/', key.TrimStart('/').Split('/').Select(Uri.EscapeDataString))}";

    private static ConfdException Hidden(string key, string evidence)
    {
        string advice = $"set {ConsulToken.Variable} or {ConsulToken.FileVariable} to a token whose policy may read them by a key_prefix";
        return new($"consul: an ACL hides the keys of {key}: {advice}. {evidence}") { MayPass = true };
    }

    /// <summary>The list for /app also has /apple and folders, and these say nothing about the keys that the resource wants.</summary>
    private static bool HasValues(ConsulAnswer answer, string key)
    {
        string name = GoText.FromUtf16(key);
        string folder = name.TrimEnd('/') + "/";
        return answer.Pairs.Select(pair => pair.Key)
            .Any(found => !found.EndsWith('/') && (found == name || found.StartsWith(folder, StringComparison.Ordinal)));
    }

    /// <summary>Returns the index for the next query, and what to report if it differs. Without one, that query cannot block.</summary>
    private async Task<(ulong? Index, BackendChange Change)> QueryAsync(string prefix, ulong index, CancellationToken cancel)
    {
        try
        {
            string query = index == 0 ? "?recurse" : string.Create(CultureInfo.InvariantCulture, $"?recurse&index={index}&wait=5m");
            var answer = await nodes.AskAsync(PathOf(prefix) + query, index == 0 ? _patience : _longestPoll, cancel);
            string reasonToPoll = $"consul: {answer.Refusal ?? "the answer lacks the header X-Consul-Index"}";
            return answer.Index is { } next
                ? (Math.Max(1, next), new BackendChange(Key: null))
                : (null, BackendChange.Polled(reasonToPoll) with { RefusesCredentials = answer.IsTokenUnknown });
        }
        catch (ConfdException unreachable)
        {
            return (null, new BackendChange(null, unreachable.Message) { RefusesCredentials = unreachable.Refusal is not null });
        }
    }

    private async Task<ConsulAnswer> ListAsync(string key, CancellationToken cancel)
    {
        var answer = await nodes.AskAsync(PathOf(key) + "?recurse", _patience, cancel);
        if (answer.Refusal is { } refusal)
        {
            throw new ConfdException(refusal) { MayPass = true, Refusal = answer.IsTokenUnknown ? CredentialRefusal.Uncounted : null };
        }

        if (answer.IsFiltered && !HasValues(answer, key))
        {
            throw Hidden(key, "Consul reports that it has left out keys");
        }

        if (answer.IsFiltered && _partlyHidden.TryAdd(key, true))
        {
            warn($"consul: an ACL hides some keys that begin with {key}, so templates get only the others");
        }

        return answer;
    }

    /// <summary>
    /// Consul refuses a request for one name that the token may not read, whether it exists or not. Only a key_prefix covers an arbitrary
    /// name below the key. The usual key_prefix "app/" leaves out "app" itself, so a refusal of that name counts only if a name beside it
    /// is readable, which shows a rule that denies the key.
    /// </summary>
    private async Task<string?> FindRefusalAsync(string key, CancellationToken cancel)
    {
        string? below = await RefusalOfAsync(key + "/-", cancel);
        if (below is not null || key.Length == 0)
        {
            return below;
        }

        string? own = await RefusalOfAsync(key, cancel);
        return own is not null && await RefusalOfAsync(key + "-", cancel) is null ? own : null;
    }

    private async Task<string?> RefusalOfAsync(string name, CancellationToken cancel) =>
        (await nodes.AskAsync(PathOf(name), _patience, cancel)).Refusal;
}
