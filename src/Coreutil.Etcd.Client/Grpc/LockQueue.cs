using Coreutil.Etcd.Rpc;
using Google.Protobuf;
using static Coreutil.Etcd.Rpc.RangeRequest.Types;

namespace Coreutil.Etcd.Client.Grpc;

/// <summary>
/// A lock or an election as all clients of etcd 3 keep it: each one puts the key NAME/LEASE, and the oldest key has its turn. The service
/// Lock does the same, but a waiter would lose its place with its member.
/// </summary>
public sealed class LockQueue(RpcClient client, string name)
{
    private readonly ByteRange _keys = ByteRange.WithPrefix(ByteString.CopyFromUtf8(name + "/"));

    /// <summary>Joins the queue, and returns the own key when it is the oldest.</summary>
    public async Task<RangeResponse> WaitForTurnAsync(long lease, ByteString value, CancellationToken cancel)
    {
        var key = ByteString.CopyFromUtf8($"{name}/{lease:x}");
        var joined = await client.CallAsync("KV/Put", new PutRequest { Key = key, Value = value, Lease = lease }, cancel);
        while (await FindAsync(SortOrder.Descend, joined.Header.Revision - 1, cancel) is { Kvs: [var before] } found)
        {
            await WaitForChangeAsync(new(before.Key, ByteString.Empty), found.Header.Revision, cancel);
        }

        var own = await client.RangeAsync(new() { Key = key }, cancel);
        return own.Kvs.Count > 0 ? own : throw new RpcException(new(RpcCode.NotFound, $"the place in the queue of {name} was deleted"));
    }

    /// <summary>Reports the oldest key, and each change of it.</summary>
    public async Task ObserveAsync(Action<RangeResponse> onLeader, CancellationToken cancel)
    {
        for (KeyValue? known = null; ;)
        {
            var found = await FindAsync(SortOrder.Ascend, lastCreation: 0, cancel);
            if (found.Kvs is [var leader] && !leader.Equals(known))
            {
                known = leader;
                onLeader(found);
            }

            await WaitForChangeAsync(_keys, found.Header.Revision, cancel);
        }
    }

    private Task<RangeResponse> FindAsync(SortOrder order, long lastCreation, CancellationToken cancel)
    {
        var request = _keys.ToRead();
        (request.SortTarget, request.SortOrder) = (SortTarget.Create, order);
        (request.MaxCreateRevision, request.Limit) = (lastCreation, 1);
        return client.RangeAsync(request, cancel);
    }

    private Task WaitForChangeAsync(ByteRange range, long after, CancellationToken cancel) =>
        RpcWatch.RunAsync(client, range.ToWatch(after + 1), _ => Task.FromResult(false), cancel);
}
