using System.Collections.Immutable;
using System.Threading.Channels;
using Coreutil.Etcd.Api;

namespace Coreutil.Etcd.Server.V2;

/// <summary>One watch. If its client reads too slowly, the watch ends and the response closes. The client then asks again.</summary>
/// <param name="backlog">The indexes of the past events that the watch asked for.</param>
internal sealed class Watcher(
    WatcherHub hub, string key, bool isRecursive, ulong sinceIndex, ulong registeredIndex, ImmutableArray<ulong> backlog) : IDisposable
{
    /// <summary>Ten times the limit of upstream etcd, where a slow stream then receives no more events.</summary>
    private const int MaximumPending = 1000;

    private readonly Channel<Notice> _events =
        Channel.CreateBounded<Notice>(new BoundedChannelOptions(MaximumPending) { SingleReader = true });

    private volatile bool _isEnded;
    private volatile bool _hasDropped;
    private long _pendingBytes;
    private int _replayed;

    /// <summary>The first past event is read during the registration, so that an accepted long poll always has an answer.</summary>
    private StoreEvent? _first = backlog.IsEmpty ? null : hub.FindPast(backlog[0]);

    public string Key => key;

    public bool IsRecursive => isRecursive;

    public ulong SinceIndex => sinceIndex;

    /// <summary>The store's index when the watch began, for the reply's header.</summary>
    public ulong RegisteredIndex => registeredIndex;

    public bool IsReplaying => _replayed < backlog.Length;

    /// <summary>Whether the watch ended because its client read too slowly.</summary>
    public bool IsOverrun { get; private set; }

    /// <summary>The events that were published after the watch began.</summary>
    public ChannelReader<Notice> Events => _events.Reader;

    /// <summary>Takes the next event: first the past ones, then the new ones. Null if none is waiting.</summary>
    public Notice? Take()
    {
        if (!IsReplaying)
        {
            return TakeNew();
        }

        if ((_first ?? hub.FindPast(backlog[_replayed])) is not { } past)
        {
            IsOverrun = true;
            return null;
        }

        _first = null;
        _replayed++;
        return new Notice(past.Event);
    }

    /// <summary>Waits after <see cref="Take"/> has returned null. False if the watch has ended. A lost past event ends it, because no event may be skipped.</summary>
    public ValueTask<bool> WaitAsync() => IsReplaying ? new(false) : Events.WaitToReadAsync();

    public void Offer(Notice notice)
    {
        if (_isEnded)
        {
            return;
        }

        if (notice.IsLarge && IsTooFarBehind(notice))
        {
            DropPending();
        }
        else if (!_events.Writer.TryWrite(notice))
        {
            IsOverrun = true;
            _events.Writer.TryComplete();
        }
    }

    /// <summary>Ends the watch. Events that were offered before are still delivered.</summary>
    public void End()
    {
        _isEnded = true;
        _events.Writer.TryComplete();
    }

    public void Dispose() => hub.Remove(this);

    private Notice? TakeNew()
    {
        // The flag is read after the event, because an earlier event may just have been dropped, and none may be skipped.
        if (!Events.TryRead(out var notice) || _hasDropped)
        {
            return null;
        }

        if (notice.IsLarge)
        {
            Interlocked.Add(ref _pendingBytes, -notice.Event.ValueBytes);
        }

        return notice;
    }

    /// <summary>Counts the event as pending. A single event is never too large.</summary>
    private bool IsTooFarBehind(Notice notice)
    {
        int bytes = notice.Event.ValueBytes;
        return Interlocked.Add(ref _pendingBytes, bytes) - bytes >= hub.MostPendingBytes;
    }

    /// <summary>Ends the watch at once, because a client that does not read would keep the values of its events in memory.</summary>
    private void DropPending()
    {
        (IsOverrun, _hasDropped) = (true, true);
        End();
        while (Events.TryRead(out _))
        {
        }
    }
}

/// <summary>An event on its way to watchers. The first watcher makes the JSON for all of them, so the applier does not wait for it.</summary>
internal sealed class Notice(KeyEvent occurred)
{
    /// <summary>Longer JSON is not shared. It would stay in memory until the slowest watcher has read it.</summary>
    private const int LongestShared = 16 << 10;

    private byte[]? _json;

    public ulong Index => occurred.Node.ModifiedIndex;

    public KeyEvent Event => occurred;

    /// <summary>Each watcher writes a large event in parts, from the values that it shares with the store.</summary>
    public bool IsLarge { get; } = EventParts.IsLarge(occurred);

    public byte[] ToJson()
    {
        byte[] json = _json ?? EtcdJson.WriteEvent(occurred);
        _json = json.Length <= LongestShared ? json : null;
        return json;
    }
}
