using System.Threading.Channels;
using Coreutil.Core.Tasks;
using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;
using Google.Protobuf;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>
/// One call of the service Watch, with any number of watches. Its three loops take turns, and each writes its messages within its turn. So
/// no event precedes the confirmation of its watch, and no report of progress overtakes an event.
/// </summary>
internal sealed class WatchStream(V3Member member, RpcCall call)
{
    /// <summary>The ID in a message that belongs to no single watch.</summary>
    private const long NoWatch = -1;

    /// <summary>The events that are waiting are sent together, up to this size.</summary>
    private const int PacketBytes = 32 << 10;

    private readonly Turns _turns = new();
    private readonly Channel<Watch> _behind = Channel.CreateUnbounded<Watch>(new() { SingleReader = true });
    private readonly Dictionary<long, Subscription> _open = [];

    /// <summary>The stream keeps its user, so that a new password does not end its watches.</summary>
    private AuthUser? _user;
    private long _nextId;
    private bool _owesProgress;

    public async Task RunAsync()
    {
        try
        {
            await Waiting.UntilFirstEndAsync([ReceiveAsync, SendEventsAsync, NotifyAsync], call.Cancel);
            call.Cancel.ThrowIfCancellationRequested();
        }
        finally
        {
            foreach (var subscription in _open.Values)
            {
                member.Watches.Remove(subscription.Watch);
            }
        }
    }

    private async Task ReceiveAsync(CancellationToken cancel)
    {
        while (await call.ReadAsync(WatchRequest.Parser, cancel) is { } request)
        {
            using var turn = await _turns.TakeAsync(cancel);
            if (request.CreateRequest is { } create)
            {
                call.Write(Create(create));
            }
            else if (request.CancelRequest is { } wanted && _open.TryGetValue(wanted.WatchId, out var subscription))
            {
                Cancel(subscription, new());
            }

            _owesProgress |= request.ProgressRequest is not null;
            await FlushAsync(cancel);
        }

        // The watches outlast the end of the requests.
        await Task.Delay(Timeout.InfiniteTimeSpan, cancel);
    }

    private async Task SendEventsAsync(CancellationToken cancel)
    {
        while (await _behind.Reader.WaitToReadAsync(cancel))
        {
            using var turn = await _turns.TakeAsync(cancel);
            for (int left = _open.Count + 1; left > 0 && call.WrittenBytes < PacketBytes && _behind.Reader.TryRead(out var watch); left--)
            {
                if (_open.TryGetValue(watch.Id, out var subscription) && subscription.Watch == watch)
                {
                    await WriteEventsAsync(subscription, cancel);
                }
            }

            await FlushAsync(cancel);
        }
    }

    /// <summary>Tells the revision to quiet watches that have asked for it, so that they can resume after a compaction.</summary>
    private async Task NotifyAsync(CancellationToken cancel)
    {
        for (; ; )
        {
            await Task.Delay(member.Config.WatchProgressInterval, member.Loop.Time, cancel);
            using var turn = await _turns.TakeAsync(cancel);
            foreach (var subscription in _open.Values.Where(subscription => subscription.Request.ProgressNotify))
            {
                if (subscription.IsQuiet && member.Watches.FindProgress([subscription.Watch]) is { } revision)
                {
                    call.Write(new WatchResponse { Header = member.Header(revision), WatchId = subscription.Watch.Id });
                }

                subscription.IsQuiet = true;
            }

            await FlushAsync(cancel);
        }
    }

    private async Task FlushAsync(CancellationToken cancel)
    {
        // An early answer would let a cache serve old data as present.
        if (_owesProgress && member.Watches.FindProgress(_open.Values.Select(subscription => subscription.Watch)) is { } revision)
        {
            _owesProgress = false;
            call.Write(new WatchResponse { Header = member.Header(revision), WatchId = NoWatch });
        }

        await call.FlushAsync(cancel);
    }

    private WatchResponse Create(WatchCreateRequest request)
    {
        var range = KeyRange.Of(request.Key.IsEmpty ? ByteString.CopyFrom(0) : request.Key, request.RangeEnd);
        var users = member.Local.Store.View.Auth;
        if ((RefuseRights(range) ?? RefuseWatch(request, range)) is { } reason)
        {
            return new() { Header = member.Header(), WatchId = NoWatch, Created = true, Canceled = true, CancelReason = reason };
        }

        var watch = new Watch(request.WatchId != 0 ? request.WatchId : TakeId(), range, _behind.Writer);
        _open.Add(watch.Id, new(watch, request) { CheckedUsers = users });
        long revision = member.Watches.Add(watch, request.StartRevision);
        return new() { Header = member.Header(revision), WatchId = watch.Id, Created = true };
    }

    private long TakeId()
    {
        while (_open.ContainsKey(_nextId))
        {
            _nextId++;
        }

        return _nextId++;
    }

    private string? RefuseRights(KeyRange range)
    {
        try
        {
            var rights = member.RightsOf(call, _user);
            _user = rights.User;
            rights.DemandRead(range);
            return null;
        }
        catch (RpcException denied)
        {
            return denied.Error.ToString();
        }
    }

    private string? RefuseWatch(WatchCreateRequest request, KeyRange range) => request switch
    {
        _ when range.IsEmpty => "mvcc: watcher range is empty",
        { WatchId: not 0 } when _open.ContainsKey(request.WatchId) => "mvcc: duplicate watch ID provided on the WatchStream",
        { StartRevision: < 0 } => V3Errors.Compacted.Message,
        _ when Math.Max(request.Key.Length, request.RangeEnd.Length) > member.Config.MaximumKeyBytes => V3Errors.RequestTooLarge.Message,
        _ when member.Watches.Count >= member.Config.MaximumWatches => V3Errors.TooManyRequests.Message,
        _ when !member.Local.Store.Memory.TryAddWatch(request.CalculateSize()) => $"etcdserver: {MemberMemory.NoRoomForWatch}",
        _ => null,
    };

    private void Cancel(Subscription subscription, WatchResponse response)
    {
        _open.Remove(subscription.Watch.Id);
        member.Watches.Remove(subscription.Watch);
        (response.Header, response.WatchId, response.Canceled) = (member.Header(), subscription.Watch.Id, true);
        call.Write(response);
    }

    private async ValueTask WriteEventsAsync(Subscription subscription, CancellationToken cancel)
    {
        var batch = member.Watches.Take(subscription.Watch);

        // The rights are checked after the changes are taken, so that none of them is newer than the check.
        var users = member.Local.Store.View.Auth;
        if (!ReferenceEquals(users, subscription.CheckedUsers) && RefuseRights(subscription.Watch.Range) is { } reason)
        {
            Cancel(subscription, new() { CancelReason = reason });
            return;
        }

        subscription.CheckedUsers = users;
        if (batch.CompactedRevision != 0)
        {
            Cancel(subscription, new() { CompactRevision = batch.CompactedRevision });
            return;
        }

        foreach (var (response, lists) in new WatchEvents(batch, subscription.Request).ToMessages(member.Config.MaximumV3RequestBytes))
        {
            (response.Header, response.WatchId) = (member.Header(batch.Revision), subscription.Watch.Id);
            await call.WriteAsync(response, lists, cancel);
            subscription.IsQuiet = false;
        }
    }

    private sealed record Subscription(Watch Watch, WatchCreateRequest Request)
    {
        /// <summary>The users and roles with which the watch was last allowed.</summary>
        public required StoreNode CheckedUsers { get; set; }

        public bool IsQuiet { get; set; } = true;
    }
}
