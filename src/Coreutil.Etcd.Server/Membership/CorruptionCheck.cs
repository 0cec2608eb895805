using System.Collections.Immutable;
using System.Globalization;
using System.Threading.Channels;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.V2;
using Coreutil.Raft;
using Microsoft.Extensions.Logging;

namespace Coreutil.Etcd.Server.Membership;

/// <summary>
/// Compares the stores of the members. The leader writes a mark into the log at intervals. Each member computes the checksum of its store at that mark, asks
/// the other members for theirs, and raises an alarm if they differ. A mark never changes the store.
/// </summary>
internal sealed partial class CorruptionCheck(LocalMember member, TimeSpan interval, ILogger log)
{
    private const int ChecksumsKept = 4;
    private static readonly TimeSpan _shortestPause = TimeSpan.FromMilliseconds(100);

    /// <summary>How long this member waits until another member has applied the mark too. Slower members are not compared.</summary>
    private static readonly TimeSpan _patience = TimeSpan.FromMinutes(1);

    /// <summary>The leader marks the log as soon as a member is back, which can be before that member has connected to this one.</summary>
    private static readonly TimeSpan _reconnection = TimeSpan.FromSeconds(5);

    /// <summary>Holds only the newest mark, so that old views of the store do not stay in memory.</summary>
    private readonly Channel<(ulong Index, StoreView View)> _marks =
        Channel.CreateBounded<(ulong, StoreView)>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest, SingleReader = true });

    /// <summary>A comparison can wait long for other members, so it gets only the checksum.</summary>
    private readonly Channel<(ulong Index, string Checksum)> _computed =
        Channel.CreateBounded<(ulong, string)>(new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest });

    private ImmutableSortedDictionary<ulong, string> _checksums = ImmutableSortedDictionary<ulong, string>.Empty;

    /// <summary>Null while all members hold the same data.</summary>
    public string? Alarm { get; private set; }

    /// <summary>The raft index of the last comparison. 0 before the first one.</summary>
    public ulong ComparedIndex { get; private set; }

    /// <summary>The checksum of this member's store at a mark. Null if this member has not computed it yet, or has dropped it.</summary>
    public string? ChecksumAt(string index) =>
        ulong.TryParse(index, NumberStyles.None, CultureInfo.InvariantCulture, out ulong number) ? _checksums.GetValueOrDefault(number) : null;

    /// <summary>The consensus loop applied a mark.</summary>
    public void OnMark(ulong index, StoreView view) => _marks.Writer.TryWrite((index, view));

    public Task RunAsync(CancellationToken cancel) =>
        Task.WhenAll(ComputeAsync(cancel), CompareAsync(cancel), interval > TimeSpan.Zero ? MarkAsync(cancel) : Task.CompletedTask);

    private async Task MarkAsync(CancellationToken cancel)
    {
        var pause = interval / 10 > _shortestPause ? interval / 10 : _shortestPause;
        (ulong Index, long Timestamp, HashSet<(NodeId, DateTimeOffset?)> Connected) last = (0, 0, []);
        for (; ; )
        {
            await Task.Delay(pause, member.Loop.Time, cancel);
            // An idle store is compared again only after a member has reconnected.
            var connected = member.Transport.Peers.Where(peer => peer.ActiveSince is not null).Select(peer => (peer.Id, peer.ActiveSince)).ToHashSet();
            bool isDue = !connected.IsSubsetOf(last.Connected) || (member.Loop.AppliedIndex != last.Index && member.Loop.Time.GetElapsedTime(last.Timestamp) >= interval);
            if (isDue && connected.Count > 0 && member.Loop.Status.IsLeader)
            {
                // StoreQuota does not apply to the cluster space, so a full store accepts the mark.
                var mark = new StoreCommand(StoreAction.Mark, "/", member.Loop.Time.GetUtcNow()) { Space = StoreSpace.Cluster };
                last = ((await member.Store.ProposeAsync(mark, cancel)).RaftIndex, member.Loop.Time.GetTimestamp(), connected);
            }
        }
    }

    private async Task ComputeAsync(CancellationToken cancel)
    {
        while (await _marks.Reader.WaitToReadAsync(cancel))
        {
            await Task.Run(ComputeNewest, cancel);
        }
    }

    /// <summary>A variable of an asynchronous method would keep the view in memory until the next mark.</summary>
    private void ComputeNewest()
    {
        if (_marks.Reader.TryRead(out var mark))
        {
            string own = StoreSnapshot.ChecksumOf(mark.View);
            _checksums = _checksums.Add(mark.Index, own);
            _checksums = _checksums.RemoveRange(_checksums.Keys.SkipLast(ChecksumsKept));
            _computed.Writer.TryWrite((mark.Index, own));
        }
    }

    private async Task CompareAsync(CancellationToken cancel)
    {
        await foreach (var (index, own) in _computed.Reader.ReadAllAsync(cancel))
        {
            var others = await Task.WhenAll(member.Transport.Peers.Select(async peer => (peer.Id.Value, Checksum: await AskAsync(peer, index, cancel))));
            ImmutableArray<(string Name, string Checksum)> known =
            [
                (NameOf(member.Self.Id), own), .. others.Where(other => other.Checksum is not null).Select(other => (NameOf(other.Value), other.Checksum!)),
            ];
            if (known.Length > 1)
            {
                Tell(Difference(known), index);
            }
        }
    }

    /// <summary>Names the members whose data differs from the majority. Null if all members hold the same data.</summary>
    internal static string? Difference(ImmutableArray<(string Name, string Checksum)> members)
    {
        var groups = members.GroupBy(known => known.Checksum, known => known.Name).OrderByDescending(group => group.Count()).ToArray();
        return groups.Length == 1 ? null
            : groups[0].Count() == groups[1].Count()
                ? $"the members {string.Join(" and ", groups.Select(group => string.Join(", ", group)))} hold different data, and no majority says whose is right; compare it with etcdctl dump"
            : $"the data of {string.Join(", ", groups.Skip(1).SelectMany(group => group))} differs from that of the other members; remove that member and add it again with an empty data directory";
    }

    private async Task<string?> AskAsync(Peer peer, ulong index, CancellationToken cancel)
    {
        string path = string.Create(CultureInfo.InvariantCulture, $"{PeerHeaders.ChecksumPath}{index}");
        long started = member.Loop.Time.GetTimestamp();
        for (var pause = _shortestPause; ; pause *= 2)
        {
            if (await peer.AskAsync(HttpMethod.Get, path, cancel) is { } answer)
            {
                return answer;
            }

            // A member that catches up skips all marks but the newest, so the wait for an older one must not hold that back.
            bool isWorthWaiting = peer.ActiveSince is not null && _computed.Reader.Count == 0;
            if (member.Loop.Time.GetElapsedTime(started) > (isWorthWaiting ? _patience : _reconnection))
            {
                return null;
            }

            await Task.Delay(pause, member.Loop.Time, cancel);
        }
    }

    private string NameOf(ulong id)
    {
        string text = id.ToString("x", CultureInfo.InvariantCulture);
        return member.All.FirstOrDefault(known => known.Id == id) is { Name.Length: > 0 } named ? $"{named.Name} ({text})" : text;
    }

    private void Tell(string? difference, ulong index)
    {
        if (difference is not null && difference != Alarm)
        {
            LogDifferent(log, difference, index);
        }
        else if (difference is null && Alarm is not null)
        {
            LogAlike(log, index);
        }

        (Alarm, ComparedIndex) = (difference, index);
    }

    [LoggerMessage(EventId = 14, Level = LogLevel.Error, Message = "etcdserver: {Difference} (compared at entry {Index} of the log)")]
    private static partial void LogDifferent(ILogger logger, string difference, ulong index);

    [LoggerMessage(EventId = 15, Level = LogLevel.Information, Message = "etcdserver: all members hold the same data again (compared at entry {Index} of the log)")]
    private static partial void LogAlike(ILogger logger, ulong index);
}
