using System.Collections.Immutable;
using Coreutil.Core.Tasks;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Server.Consensus;
using Coreutil.Etcd.Server.Metrics;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Peers;

/// <summary>The connections to all other members. The consensus loop passes the member list from the log to <see cref="Follow"/>.</summary>
internal sealed partial class PeerTransport : IPeerTransport, IAsyncDisposable
{
    private static readonly TimeSpan _dialPatience = TimeSpan.FromSeconds(1);
    private readonly HttpClient _http;
    private readonly PeerContext _context;
    private readonly SnapshotTransfer _transfer;
    private readonly SnapshotSender _snapshots;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource _removed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly List<Task> _leaving = [];
    private readonly Lock _lock = new();

    /// <summary>The peers that no list of the log has named yet.</summary>
    private readonly HashSet<NodeId> _newcomers = [];

    private ImmutableDictionary<NodeId, Peer> _peers = ImmutableDictionary<NodeId, Peer>.Empty;
    private ImmutableArray<Message> _lastHeartbeats = [];
    private ImmutableArray<string> _ownUrls = [];
    private Func<Input, bool>? _post;

    /// <param name="snapshotPath">Gives the file of a snapshot by its position.</param>
    public PeerTransport(
        NodeId self, ulong cluster, TlsSettings tls, TimeSpan electionTimeout, Func<LogPosition, string> snapshotPath, MemberMetrics metrics, TimeProvider time, ILogger logger,
        ImmutableArray<string> protectedKeys = default)
    {
        _http = new HttpClient(PeerHttp.CreateHandler(tls, _dialPatience)) { Timeout = Timeout.InfiniteTimeSpan };
        var patience = TimeSpan.FromSeconds(Math.Max(2, 2 * electionTimeout.TotalSeconds));
        _context = new PeerContext(self, cluster, _http, patience, input => _post?.Invoke(input) ?? false, OnRemoved, metrics, time, logger)
        {
            ProtectedKeys = protectedKeys.IsDefault ? "" : PeerHeaders.TextOf(protectedKeys),
            ListOwnUrls = () => _ownUrls,
        };
        _transfer = new(_context, snapshotPath);
        _snapshots = new(TransferAsync, ReportAsync);
    }

    /// <summary>Completes when another member says that this member was removed from the cluster.</summary>
    public Task Removed => _removed.Task;

    public IEnumerable<Peer> Peers => Volatile.Read(ref _peers).Values;

    /// <summary>Sets the receiver of the peers' messages. Messages before this call are dropped.</summary>
    public void Connect(Func<Input, bool> post) => _post = post;

    public Peer? Find(NodeId id) => Volatile.Read(ref _peers).GetValueOrDefault(id);

    public void Send(ImmutableArray<Message> messages)
    {
        if (messages.IsEmpty)
        {
            return;
        }

        var peers = Volatile.Read(ref _peers);
        bool hasHeartbeats = false;
        foreach (var message in messages)
        {
            hasHeartbeats |= message is Message.Heartbeat;
            if (!peers.TryGetValue(message.To, out var peer))
            {
                continue;
            }

            if (message is Message.InstallSnapshot install)
            {
                _snapshots.Start(install);
            }
            else
            {
                peer.Send(message);
            }
        }

        if (hasHeartbeats)
        {
            ImmutableInterlocked.InterlockedExchange(ref _lastHeartbeats, [.. messages.Where(message => message is Message.Heartbeat)]);
        }
    }

    public void RepeatHeartbeats()
    {
        var peers = Volatile.Read(ref _peers);
        foreach (var heartbeat in _lastHeartbeats)
        {
            peers.GetValueOrDefault(heartbeat.To)?.Send(heartbeat);
        }
    }

    public void Follow(ImmutableArray<Member> members)
    {
        lock (_lock)
        {
            var others = members.Where(member => member.Id != _context.Self.Value).ToDictionary(member => new NodeId(member.Id));
            var own = members.FirstOrDefault(member => member.Id == _context.Self.Value);
            _ownUrls = own?.PeerUrls ?? _ownUrls;
            _newcomers.ExceptWith(others.Keys);

            // A list without this member is from before its join. A removed member learns of its removal when it opens its next stream.
            foreach (var gone in _peers.Values.Where(peer => own is not null && IsGone(peer)).ToArray())
            {
                _peers = _peers.Remove(gone.Id);
                _newcomers.Remove(gone.Id);
                _leaving.Add(LeaveAsync(gone));
            }

            foreach (var (id, member) in others)
            {
                if (_peers.TryGetValue(id, out var known))
                {
                    known.Urls = member.PeerUrls;
                }
                else
                {
                    Add(id, member.PeerUrls);
                }
            }

            // A newcomer that answers may be the leader that sends this very part of the log.
            bool IsGone(Peer peer) => !others.ContainsKey(peer.Id) && !(_newcomers.Contains(peer.Id) && peer.ActiveSince is not null);
        }
    }

    /// <summary>Connects to a member that the log will name later. It may be the leader that has to send that log.</summary>
    public void Meet(NodeId id, ImmutableArray<string> urls)
    {
        lock (_lock)
        {
            if (id != _context.Self && !_peers.ContainsKey(id) && !_stopping.IsCancellationRequested)
            {
                _newcomers.Add(id);
                Add(id, urls);
            }
        }
    }

    public bool IsConnectedSince(NodeId member, DateTimeOffset since)
    {
        var peers = Volatile.Read(ref _peers);
        return member == _context.Self
            ? peers.Values.Count(peer => peer.ActiveSince <= since) + 1 > (peers.Count + 1) / 2
            : peers.GetValueOrDefault(member)?.ActiveSince <= since;
    }

    public async ValueTask DisposeAsync()
    {
        ImmutableArray<Peer> peers;
        lock (_lock)
        {
            peers = [.. _peers.Values];
            _peers = _peers.Clear();
        }

        await _stopping.CancelAsync();
        await _snapshots.WaitAsync();
        await Task.WhenAll(peers.Select(peer => peer.DisposeAsync().AsTask()).Concat(_leaving));
        _http.Dispose();
    }

    private void Add(NodeId id, ImmutableArray<string> urls)
    {
        _peers = _peers.Add(id, new Peer(_context, id, urls));
        LogAdded(_context.Log, id, string.Join(',', urls));
    }

    /// <summary>Leaves the consensus loop's thread, which must not wait for a file.</summary>
    private Task<bool> TransferAsync(Message.InstallSnapshot message) =>
        Task.Run(async () => Find(message.To) is { } peer && await _transfer.SendAsync(peer, message, _stopping.Token));

    /// <summary>Tries again while the loop's queue is full.</summary>
    private async Task ReportAsync(Input.SnapshotSent result)
    {
        while (!_context.Post(result) && !_stopping.IsCancellationRequested)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(50), _context.Time, _stopping.Token).EndAsync();
        }
    }

    /// <summary>Disconnects from a removed member after one second, so that the message about its removal can still arrive.</summary>
    private async Task LeaveAsync(Peer gone)
    {
        await gone.StopReadingAsync();
        await Task.Delay(TimeSpan.FromSeconds(1), _context.Time);
        await gone.DisposeAsync();
    }

    public void OnRemoved() => _removed.TrySetResult();

    [LoggerMessage(EventId = 93, Level = LogLevel.Information, Message = "rafthttp: added peer {Id} at {Urls}")]
    private static partial void LogAdded(ILogger logger, NodeId id, string urls);
}
