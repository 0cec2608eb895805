using System.Collections.Immutable;
using System.Runtime.CompilerServices;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Fleet.Registry.Watching;
using Microsoft.Extensions.Logging;

namespace Coreutil.Fleet.Registry;

/// <summary>
/// Keeps all keys of the registry in memory with one watch, so that reads do not go to the store. A key that is only refreshed does not count as a change, so
/// heartbeats wake nobody. The mirror runs while it has been used within the last <see cref="Patience"/>.
/// </summary>
public sealed class RegistryMirror(IKeysApi keys, RegistryKeys layout, TimeProvider time, ILogger log)
{
    /// <summary>How long the mirror runs after its last use.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly Lock _lock = new();
    private readonly RegistryView _view = new();
    private readonly Heartbeats _heartbeats = new(time);
    private readonly WatchProgress _progress = new(time);
    private TaskCompletionSource _stalled = Waiting.NewSignal();
    private TaskCompletionSource _advanced = Waiting.NewSignal();
    private TaskCompletionSource _wanted = Waiting.NewSignal();
    private long _wantedAt;
    private ulong _index;
    private long _version;
    private int _listings;
    private bool _isLive;
    private CancellationToken _storeReplaced;
    private string? _refusal;

    /// <summary>If set, the mirror lists the whole registry at this interval instead of watching it (disable_watches).</summary>
    public TimeSpan? PollInterval { get; init; }

    public bool IsLive
    {
        get
        {
            lock (_lock)
            {
                return ShowsStore;
            }
        }
    }

    public long Version
    {
        get
        {
            lock (_lock)
            {
                return _version;
            }
        }
    }

    /// <summary>Increases with every listing. Between two listings, only the result of changes is visible, not each event.</summary>
    public int Listings
    {
        get
        {
            lock (_lock)
            {
                return _listings;
            }
        }
    }

    public RegistrySnapshot Snapshot
    {
        get
        {
            lock (_lock)
            {
                return _view.Snapshot();
            }
        }
    }

    /// <summary>
    /// Any answer can reveal that the store was replaced, before the watch has listed the keys again. The old keys and their index would
    /// meanwhile seem to include each new write.
    /// </summary>
    private bool ShowsStore => _isLive && !_storeReplaced.IsCancellationRequested;

    /// <summary>False only if the mirror is live and lacks the key. It also knows the keys that no snapshot shows.</summary>
    public bool MayHave(string key)
    {
        lock (_lock)
        {
            return !ShowsStore || _view.Has(key[(layout.Root.Length + 1)..]);
        }
    }

    /// <inheritdoc cref="IRegistry.TakeChanges"/>
    public (RegistrySnapshot Snapshot, RegistryChanges? Changes) TakeChanges()
    {
        lock (_lock)
        {
            return _view.TakeChanges();
        }
    }

    /// <inheritdoc cref="IRegistry.MachinesDue"/>
    public IReadOnlySet<string> MachinesDue(IEnumerable<string> machineIds, TimeSpan agentTtl)
    {
        lock (_lock)
        {
            return _heartbeats.Due(machineIds, agentTtl);
        }
    }

    /// <summary>Starts the mirror if needed, and keeps it running for <see cref="Patience"/>.</summary>
    public void Want()
    {
        lock (_lock)
        {
            _wantedAt = time.GetTimestamp();
            _wanted.TrySetResult();
        }
    }

    public async Task RunAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            Task wanted;
            var stalled = Waiting.NewSignal();
            lock (_lock)
            {
                wanted = _wanted.Task;
                _stalled = stalled;
            }

            await wanted.WaitAsync(cancel);
            using var rest = CancellationTokenSource.CreateLinkedTokenSource(cancel);
            var following = FollowAsync(rest.Token);
            await Task.WhenAny(following, UntilUnwantedAsync(rest.Token), stalled.Task);
            rest.Cancel();
            await following.EndAsync();
            cancel.ThrowIfCancellationRequested();
            if (following.IsFaulted)
            {
                await following;
            }

            if (stalled.Task.IsCompleted)
            {
                SetInterrupted(new TimeoutException("the watch of the registry does not deliver this machine's own writes"));
            }

            lock (_lock)
            {
                _progress.OnClosed();
                _isLive = false;
                Signal();
            }
        }
    }

    public Task WaitForChangeAsync(long seen, TimeSpan atMost, CancellationToken cancel) => WaitUntilAsync(() => _version != seen, atMost, cancel);

    /// <summary>Returns true if the mirror has reached <paramref name="index"/>. A writer then reads its own write.</summary>
    public async Task<bool> WaitForIndexAsync(ulong index, TimeSpan atMost, CancellationToken cancel)
    {
        await WaitUntilAsync(() => _index >= index || !ShowsStore, atMost, cancel);
        lock (_lock)
        {
            if (_index < index && PollInterval is null)
            {
                NoteBehind();
            }

            return ShowsStore && _index >= index;
        }
    }

    /// <summary>Returns true if the mirror is up to date within the given time.</summary>
    public async Task<bool> WaitUntilLiveAsync(TimeSpan atMost, CancellationToken cancel)
    {
        Want();
        await WaitUntilAsync(() => ShowsStore, atMost, cancel);
        return IsLive;
    }

    /// <summary>
    /// Like <see cref="WaitUntilLiveAsync"/>, for answers to users. A mirror that has had no event for a few seconds may be at a stuck
    /// member, so it must first reach the last write of the lease.
    /// </summary>
    public async Task<bool> WaitUntilCurrentAsync(TimeSpan atMost, CancellationToken cancel)
    {
        if (!await WaitUntilLiveAsync(atMost, cancel) || !await WaitForMissingEventAsync(atMost, cancel))
        {
            return false;
        }

        lock (_lock)
        {
            if (PollInterval is not null || !_progress.IsQuiet)
            {
                return true;
            }
        }

        try
        {
            var lease = await keys.FindAsync(layout.Lease, cancel);
            return await WaitForIndexAsync(lease?.ModifiedIndex ?? 0, atMost, cancel);
        }
        catch (Exception unreachable) when (unreachable is EtcdException or EtcdUnavailableException or EtcdProtocolException)
        {
            return false;
        }
    }

    /// <summary>A mirror without this machine's last write would tell a user that a new unit does not exist.</summary>
    private async Task<bool> WaitForMissingEventAsync(TimeSpan atMost, CancellationToken cancel)
    {
        ulong seen;
        lock (_lock)
        {
            if (!_progress.IsBehind)
            {
                return true;
            }

            seen = _index;
        }

        await WaitUntilAsync(() => _index != seen, atMost, cancel);
        lock (_lock)
        {
            if (_index == seen)
            {
                NoteBehind();
                return false;
            }

            return true;
        }
    }

    private void NoteBehind()
    {
        if (_progress.OnBehind())
        {
            _stalled.TrySetResult();
        }
    }

    private async Task FollowAsync(CancellationToken cancel)
    {
        var changes = PollInterval is { } interval ? PollAsync(interval, cancel) : new KeyWatcher(keys, time) { IsQuorum = true }.WatchAsync(layout.Tree, cancel);
        await foreach (var change in changes)
        {
            switch (change)
            {
                case KeyChange.Listed listed:
                    Apply(view => With(view, RegistryTree.Flatten(listed.Root, layout.Root)), listed.Index, isListing: true);
                    log.StoreAnswers(listed.Index);
                    break;
                case KeyChange.Happened happened:
                    Apply(view => With(view, happened.Events), happened.Events[^1].Node.ModifiedIndex, isListing: false);
                    break;
                case KeyChange.Interrupted interrupted:
                    SetInterrupted(interrupted.Cause);
                    break;
                default:
                    throw new InvalidOperationException("unknown change");
            }
        }
    }

    private async Task UntilUnwantedAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            TimeSpan left;
            lock (_lock)
            {
                left = Patience - time.GetElapsedTime(_wantedAt);
                if (left <= TimeSpan.Zero)
                {
                    _wanted = Waiting.NewSignal();
                    return;
                }
            }

            await Task.Delay(left, time, cancel);
        }
    }

    private async Task WaitUntilAsync(Func<bool> isReached, TimeSpan atMost, CancellationToken cancel)
    {
        using var deadline = new Deadline(atMost, time, cancel);
        while (!deadline.HasPassed)
        {
            Task advanced;
            lock (_lock)
            {
                if (isReached())
                {
                    return;
                }

                advanced = _advanced.Task;
            }

            await advanced.WaitAsync(deadline.Token).EndAsync();
            cancel.ThrowIfCancellationRequested();
        }
    }

    private async IAsyncEnumerable<KeyChange> PollAsync(TimeSpan interval, [EnumeratorCancellation] CancellationToken cancel)
    {
        for (; ; )
        {
            // A watch begins with a listing. Take the listing and end the watch.
            await foreach (var change in new KeyWatcher(keys, time) { IsQuorum = true }.WatchAsync(layout.Tree, cancel))
            {
                yield return change;
                break;
            }

            await Task.Delay(interval, time, cancel);
        }
    }

    private void SetInterrupted(Exception cause)
    {
        // The store will refuse until an operator grants access, so log this once.
        if (cause is EtcdException { Error.Code: EtcdErrorCode.Unauthorized } && cause.Message != _refusal)
        {
            _refusal = cause.Message;
            log.RegistryRefused(layout.Root, cause.Message);
        }

        lock (_lock)
        {
            _progress.OnClosed();
            if (!_isLive)
            {
                return;
            }

            _isLive = false;
            Signal();
        }

        log.StoreLost(cause.Message);
    }

    private void Apply(Func<RegistryView, bool> change, ulong index, bool isListing)
    {
        lock (_lock)
        {
            bool isChanged = change(_view) | !ShowsStore;
            _listings += isListing && (!ShowsStore || PollInterval is null) ? 1 : 0;
            if (isListing)
            {
                _storeReplaced = keys.Replaced;
                _progress.OnListed();
            }
            else
            {
                _progress.OnEvent();
            }

            _isLive = _progress.IsTrusted;
            _index = isListing ? index : Math.Max(_index, index);
            _version += isChanged ? 1 : 0;
            Signal();
        }
    }

    private void Signal()
    {
        _advanced.SetResult();
        _advanced = Waiting.NewSignal();
    }

    private bool With(RegistryView view, ImmutableArray<KeyEvent> events)
    {
        bool isChanged = false;
        foreach (var happened in events)
        {
            isChanged |= With(view, happened);
        }

        return isChanged;
    }

    private bool With(RegistryView view, KeyEvent happened)
    {
        string? name = RegistryTree.RelativeName(happened.Node.Key, layout.Root);
        if (name is null && happened.IsRemoval && layout.Root.StartsWith($"{happened.Node.Key}/", StringComparison.Ordinal))
        {
            // A directory above the registry was deleted, and the registry with it.
            name = "";
        }

        if (name is null)
        {
            return false;
        }

        if (happened.IsRemoval)
        {
            // If the store does not report an expiry, only the notes of a machine tell that it left normally.
            _heartbeats.OnRemoved(name);
            return view.Remove(name, isDeliberate: happened.Action != "expire" && keys.ReportsExpiry);
        }

        _heartbeats.OnWritten(name, TimeSpan.FromSeconds(happened.Node.TtlSeconds));
        return !happened.Node.IsDirectory && view.Set(name, new(happened.Node.Value ?? "", happened.Node.CreatedIndex));
    }

    private bool With(RegistryView view, Dictionary<string, MirroredKey> listed)
    {
        _heartbeats.Clear();
        foreach (var (name, key) in listed)
        {
            _heartbeats.OnListed(name, TimeSpan.FromSeconds(key.TtlSeconds));
        }

        return view.Replace(listed);
    }
}
