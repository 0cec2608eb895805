using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.V2;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>The service Copy, which has what <c>etcdctl3 copy</c> cannot do with the methods of upstream etcd.</summary>
internal sealed class CopyService(V3Member member)
{
    private const int ListedKeyBytes = 48;

    public async Task<DescribeResponse> DescribeAsync(RpcCall call, EmptyRequest request)
    {
        await member.ReadAsync(call);
        member.RightsOf(call).DemandRead(KeyRange.All);
        await LongWork.BeginAsync();
        await call.BeginLargeAsync(workBytes: (long)ListedKeyBytes * member.View.Keys.Count, call.Cancel);
        var view = member.Local.Store.View;
        var now = member.Loop.Time.GetUtcNow();
        var bySeconds = new Dictionary<long, LeaseTimeToLiveResponse>();
        AddExpiring("/", view.Keys);
        return new()
        {
            Header = member.Header(view.V3!.Revision),
            ProtectedKeys = { member.Config.ProtectedKeys.Select(key => KeyPath.Parse(key).Text) },
            Expiring = { bySeconds.Values },
        };

        void AddExpiring(string path, StoreNode node)
        {
            if (node is { Deadline: { } deadline, Lease: 0 })
            {
                long seconds = Math.Clamp((long)Math.Ceiling((deadline - now).TotalSeconds), 1, LeaseService.LongestTtlSeconds);
                var ranges = node.IsDirectory ? TreeKeys.Below(path) : [KeyRange.Only(TreeKeys.KeyOf(path))];
                bySeconds.TryAdd(seconds, new() { TTL = seconds, GrantedTTL = seconds });
                bySeconds[seconds].Keys.AddRange(ranges.SelectMany(view.V3!.Keys.In).Select(entry => entry.Key.ToByteString()));
            }

            foreach (var child in node.Children ?? ChildMap.Empty)
            {
                AddExpiring(KeyPath.Join(path, child.Name), child.Node);
            }
        }
    }

    public async Task<EmptyResponse> ImportAsync(RpcCall call, ImportRequest request)
    {
        member.RightsOf(call).DemandAdministration();
        RpcException.ThrowIfRefused(Refuse(request));
        if (await member.Local.Store.BeginImportAsync(call.Cancel) is { } refusal)
        {
            throw new RpcException(new(RpcCode.Unavailable, refusal.Cause));
        }

        int components = request.Leases.Count + request.Kvs.Sum(key => 1 + key.Key.Span.Count((byte)'/'));
        long cost = WriteBudget.CostOf(request.CalculateSize(), components);
        var outcome = await member.ProposeAsync(call, new V3Command.Import(request), cost);
        return new() { Header = member.Header(outcome.Revision) };
    }

    private RpcError? Refuse(ImportRequest request)
    {
        var config = member.Config;
        if (!StoreImport.IsValid(request.Revision, request.Leases, request.Kvs))
        {
            return V3Errors.Of(RpcCode.InvalidArgument, "the import has a revision, a key or a lease that no store can have");
        }

        if (request.Kvs.Any(key => key.Key.Length > config.MaximumKeyBytes))
        {
            return V3Errors.Of(RpcCode.InvalidArgument, "a key is too long: raise --max-key-bytes");
        }

        if (request.Kvs.Any(key => key.Key.Length + key.Value.Length > config.MaximumV3RequestBytes))
        {
            return V3Errors.Of(RpcCode.InvalidArgument, "a value is too large: raise --max-request-bytes");
        }

        bool isFull = member.Local.Store.Quota.Alarm is not null;
        return isFull ? V3Errors.Of(RpcCode.ResourceExhausted, "the store is full: raise --quota-backend-bytes") : null;
    }
}
