using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Fleet.Registry;

/// <summary>The parts of etcd's key space that the registry uses, in memory: values, conditions, recursive deletes and waits.</summary>
/// <param name="time">The clock by which keys expire. Without a clock they do not expire.</param>
internal sealed class FakeKeys(TimeProvider? time = null) : IKeysApi
{
    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, KeyNode> _nodes = new(StringComparer.Ordinal);
    private readonly Dictionary<string, (long Written, ITimer Expiry)> _deadlines = new(StringComparer.Ordinal);
    private readonly List<KeyEvent> _events = [];
    private readonly Dictionary<string, RegistrySnapshot> _snapshots = new(StringComparer.Ordinal);
    private readonly ListingParser _parser = new();
    private TaskCompletionSource _happened = Waiting.NewSignal();
    private volatile CancellationTokenSource _replaced = new();
    private CancellationTokenSource _restored = new();
    private ulong _index;
    private volatile bool _isWatchHeld;
    private volatile Exception? _failure;

    /// <summary>If true, events are held back, as in a busy network.</summary>
    public bool IsWatchHeld
    {
        get => _isWatchHeld;
        set
        {
            lock (_lock)
            {
                _isWatchHeld = value;
                Wake();
            }
        }
    }

    /// <summary>If set, every request fails with this exception, including waiting ones.</summary>
    public Exception? Failure
    {
        get => _failure;
        set
        {
            lock (_lock)
            {
                _failure = value;
                Wake();
            }
        }
    }

    /// <summary>If set, every write fails with this exception. Reads still work.</summary>
    public Exception? WriteFailure { get; set; }

    /// <summary>Like etcd 3 with the alarm NOSPACE, the store takes only renewals and removals.</summary>
    public bool IsFull { get; set; }

    /// <summary>Set: what would remove something ends with it, and everything else goes on.</summary>
    public Exception? RemovalFailure { get; set; }

    /// <summary>If set, a write of this key fails with the given exception.</summary>
    public (string Key, Exception Failure)? FailingKey { get; set; }

    /// <summary>Called with the key before each write, which waits for the call. A test uses it to simulate another client that writes just before.</summary>
    public Func<string, CancellationToken, Task>? Writing { get; set; }

    /// <summary>
    /// Called with the key after each write. The response waits for the call. A test uses it to simulate another client that writes just after.
    /// </summary>
    public Func<string, Task>? Written { get; set; }

    /// <summary>Called with each event, at the moment when it happens.</summary>
    public Action<KeyEvent>? Happened { get; set; }

    /// <summary>Called with the key before each read.</summary>
    public Action<string>? Read { get; set; }

    /// <summary>Called before a watch looks for its next event, which waits for the call.</summary>
    public Func<Task>? Delivering { get; set; }

    /// <summary>Watches receive no events of this key.</summary>
    public string? HiddenKey { get; set; }

    /// <summary>All events in order, as <c>set /key</c>.</summary>
    public ImmutableArray<string> History
    {
        get
        {
            lock (_lock)
            {
                return [.. _events.Select(happened => $"{happened.Action} {happened.Node.Key}")];
            }
        }
    }

    public string? this[string key]
    {
        get
        {
            lock (_lock)
            {
                return _nodes.TryGetValue(key, out var node) ? node.Value : null;
            }
        }
    }

    /// <summary>Parses the keys only if a value has changed, because simulated commands ask several times in each second.</summary>
    public RegistrySnapshot ReadRegistry(RegistryKeys paths)
    {
        lock (_lock)
        {
            if (!_snapshots.TryGetValue(paths.Root, out var snapshot))
            {
                var keys = RegistryTree.Flatten(new() { Key = paths.Root, IsDirectory = true, Nodes = [.. _nodes.Values] }, paths.Root);
                _snapshots[paths.Root] = snapshot = _parser.Parse(keys);
            }

            return snapshot;
        }
    }

    /// <summary>Makes the store unreachable.</summary>
    public void GoAway() => Failure = new EtcdUnavailableException(["connection refused"]);

    public void ComeBack() => Failure = null;

    /// <summary>Simulates the removal of the data directory. The next index is 1.</summary>
    public void LoseEverything()
    {
        var earlier = _replaced;
        lock (_lock)
        {
            _replaced = new();
            foreach (string key in _nodes.Keys.ToArray())
            {
                Forget(key);
            }

            _events.Clear();
            _index = 0;
        }

        earlier.Cancel();
    }

    /// <summary>Tells the clients that the present keys are those of a restored snapshot.</summary>
    public void AnnounceRestore() => Interlocked.Exchange(ref _restored, new()).Cancel();

    /// <summary>The <see cref="Replaced"/> of a simulated machine, which must notice a loss of all data without that help.</summary>
    public CancellationToken Restored => _restored.Token;

    /// <summary>The real clients notice a replaced store by its indexes, so a watch need not have seen the outage.</summary>
    public CancellationToken Replaced => _replaced.Token;

    /// <summary>True: like in etcd 3, an expired key looks like a deleted one, and listings and events contain no TTL.</summary>
    public bool IsEtcd3 { get; init; }

    public bool ReportsExpiry => !IsEtcd3;

    public Task<KeyResponse> GetAsync(string key, GetOptions options, CancellationToken cancel)
    {
        key = key.TrimEnd('/');
        Read?.Invoke(key);
        lock (_lock)
        {
            if (_failure is { } failure)
            {
                return Task.FromException<KeyResponse>(failure);
            }

            if (_nodes.TryGetValue(key, out var node))
            {
                return Answer(new("get", WithTimeLeft(node)));
            }

            string prefix = $"{key}/";
            ImmutableArray<KeyNode> below =
                [.. _nodes.Values.Where(other => other.Key.StartsWith(prefix, StringComparison.Ordinal)).Select(WithTimeLeft)];
            return below.IsEmpty ? Refuse(EtcdErrorCode.KeyNotFound, key) : Answer(new("get", new() { Key = key, IsDirectory = true, Nodes = below }));
        }
    }

    public async Task<KeyResponse> SetAsync(string key, string? value, SetOptions options, CancellationToken cancel)
    {
        await (Writing?.Invoke(key, cancel) ?? Task.CompletedTask);
        var response = await SetAsync(key, value, options);
        await (Written?.Invoke(key) ?? Task.CompletedTask);
        return response;
    }

    private Task<KeyResponse> SetAsync(string key, string? value, SetOptions options)
    {
        lock (_lock)
        {
            if ((_failure ?? WriteFailure ?? (FailingKey?.Key == key ? FailingKey?.Failure : null)) is { } failure)
            {
                return Task.FromException<KeyResponse>(failure);
            }

            if (IsFull && !options.IsRefresh)
            {
                return Task.FromException<KeyResponse>(GatewayFailure.ToKeyError(new("etcdserver: mvcc: database space exceeded", 429)));
            }

            if (options.UnlessExists is { } marker && _nodes.ContainsKey(marker))
            {
                return Refuse(EtcdErrorCode.TestFailed, marker);
            }

            var known = _nodes.GetValueOrDefault(key);
            if (options.PrevExist == false && known is not null)
            {
                return Refuse(EtcdErrorCode.NodeExist, key);
            }

            if (known is null && (options.PrevExist == true || options.PrevIndex > 0 || options.PrevValue is not null))
            {
                return Refuse(EtcdErrorCode.KeyNotFound, key);
            }

            if ((options.PrevIndex > 0 && known!.ModifiedIndex != options.PrevIndex) || (options.PrevValue is { } previous && known!.Value != previous))
            {
                return Refuse(EtcdErrorCode.TestFailed, key);
            }

            var node = new KeyNode { Key = key, Value = options.IsRefresh ? known!.Value : value, ModifiedIndex = ++_index, CreatedIndex = _index, TtlSeconds = (long)(options.Ttl?.TotalSeconds ?? 0) };
            bool isRenewal = options.Ttl is not null && known is not null && known.Value == node.Value;
            if (!isRenewal)
            {
                _snapshots.Clear();
            }

            CancelExpiry(key);
            _nodes[key] = node;
            if (time is not null && options.Ttl is { } ttl)
            {
                _deadlines[key] = (time.GetTimestamp(), time.CreateTimer(_ => OnDeadline(node), null, ttl, Timeout.InfiniteTimeSpan));
            }

            return Happen(new("set", node));
        }
    }

    public Task<KeyResponse> DeleteAsync(string key, DeleteOptions options, CancellationToken cancel)
    {
        lock (_lock)
        {
            if ((_failure ?? WriteFailure ?? RemovalFailure) is { } failure)
            {
                return Task.FromException<KeyResponse>(failure);
            }

            string[] gone = [.. _nodes.Keys.Where(other => other == key || (options.IsRecursive && other.StartsWith(key + "/", StringComparison.Ordinal)))];
            if (gone.Length == 0)
            {
                return Refuse(EtcdErrorCode.KeyNotFound, key);
            }

            if ((options.PrevValue is { } previous && _nodes[key].Value != previous) || (options.PrevIndex > 0 && _nodes[key].ModifiedIndex != options.PrevIndex))
            {
                return Refuse(EtcdErrorCode.TestFailed, key);
            }

            if (gone.Any(name => _nodes[name].ModifiedIndex > options.UnchangedSince))
            {
                return Refuse(EtcdErrorCode.TestFailed, key);
            }

            bool isDirectory = !_nodes.ContainsKey(key);
            foreach (string name in gone)
            {
                Forget(name);
            }

            return Happen(new("delete", new() { Key = key, IsDirectory = isDirectory, ModifiedIndex = ++_index }));
        }
    }

    /// <summary>Lets a key expire now.</summary>
    public void Expire(string key)
    {
        lock (_lock)
        {
            if (_nodes.ContainsKey(key))
            {
                Forget(key);
                Happen(new(ReportsExpiry ? "expire" : "delete", new() { Key = key, ModifiedIndex = ++_index }));
            }
        }
    }

    public IAsyncEnumerable<KeyEvents> WatchAsync(string key, bool isRecursive, ulong firstIndex, CancellationToken cancel) =>
        LongPolls.ChainAsync((index, stop) => WaitAsync(key.TrimEnd('/'), isRecursive, index, stop), firstIndex, cancel);

    public async Task<KeyResponse> WaitAsync(string key, bool isRecursive, ulong waitIndex, CancellationToken cancel)
    {
        await (Delivering?.Invoke() ?? Task.CompletedTask);
        for (; ; )
        {
            Task happened;
            lock (_lock)
            {
                if (_failure is { } failure)
                {
                    throw failure;
                }

                // The index of each event is one more than that of the previous one, beginning at one.
                int next = (int)Math.Max(waitIndex, 1) - 1;
                int found = _isWatchHeld || next >= _events.Count
                    ? -1
                    : _events.FindIndex(next, known => known.Node.Key != HiddenKey && IsSeenAt(known, key));
                if (found >= 0)
                {
                    return new(IsEtcd3 ? _events[found] with { Node = _events[found].Node with { TtlSeconds = 0 } } : _events[found], _index);
                }

                happened = _happened.Task;
            }

            await happened.WaitAsync(cancel);
        }
    }

    public Task<KeyResponse> CreateInOrderAsync(string directory, string value, TimeSpan? ttl, CancellationToken cancel) =>
        throw new NotSupportedException("the registry has no ordered keys");

    // The key may have been renewed at the last moment.
    private void OnDeadline(KeyNode node)
    {
        lock (_lock)
        {
            if (ReferenceEquals(_nodes.GetValueOrDefault(node.Key), node))
            {
                Expire(node.Key);
            }
        }
    }

    private void Forget(string key)
    {
        _nodes.Remove(key);
        _snapshots.Clear();
        CancelExpiry(key);
    }

    private void CancelExpiry(string key)
    {
        if (_deadlines.Remove(key, out var deadline))
        {
            deadline.Expiry.Dispose();
        }
    }

    private KeyNode WithTimeLeft(KeyNode node) => IsEtcd3 ? node with { TtlSeconds = 0 } : _deadlines.TryGetValue(node.Key, out var deadline)
        ? node with { TtlSeconds = node.TtlSeconds - (long)time!.GetElapsedTime(deadline.Written).TotalSeconds }
        : node;

    /// <summary>A watch below a directory also receives the removal of the directory.</summary>
    private static bool IsSeenAt(KeyEvent happened, string key) => happened.Node.Key.StartsWith(key, StringComparison.Ordinal)
        || (happened.Action == "delete" && key.StartsWith($"{happened.Node.Key}/", StringComparison.Ordinal));

    private Task<KeyResponse> Happen(KeyEvent happened)
    {
        _events.Add(happened);
        Happened?.Invoke(happened);
        Wake();
        return Answer(happened);
    }

    private void Wake()
    {
        _happened.SetResult();
        _happened = Waiting.NewSignal();
    }

    private Task<KeyResponse> Answer(KeyEvent answer) => Task.FromResult(new KeyResponse(answer, _index));

    private Task<KeyResponse> Refuse(EtcdErrorCode code, string key) => Task.FromException<KeyResponse>(new EtcdException(new(code, key, _index)));
}
