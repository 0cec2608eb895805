using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.Heap;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.Sockets;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>The service KV. A single range, put or delete runs as a transaction with one operation.</summary>
internal sealed class KvService(V3Member member)
{
    public async Task<RangeResponse> RangeAsync(RpcCall call, RangeRequest request)
    {
        var answer = await TransactAsync(call, new() { Success = { new RequestOp { RequestRange = request } } });
        var response = answer.Responses[0].ResponseRange;
        response.Header = answer.Header;
        return response;
    }

    public async Task<PutResponse> PutAsync(RpcCall call, PutRequest request)
    {
        try
        {
            var answer = await TransactAsync(call, new() { Success = { new RequestOp { RequestPut = request } } });
            var response = answer.Responses[0].ResponsePut;
            response.Header = answer.Header;
            return response;
        }
        catch (RpcException refused) when (refused.Error == V3Errors.KeyNotFound && IsUnknown(request.Lease))
        {
            // If both are missing, upstream etcd names the key in a transaction, and the lease outside one.
            throw new RpcException(V3Errors.LeaseNotFound);
        }

        bool IsUnknown(long lease) => lease != 0 && member.View.Leases.Find(lease) is null;
    }

    public async Task<DeleteRangeResponse> DeleteAsync(RpcCall call, DeleteRangeRequest request)
    {
        var answer = await TransactAsync(call, new() { Success = { new RequestOp { RequestDeleteRange = request } } });
        var response = answer.Responses[0].ResponseDeleteRange;
        response.Header = answer.Header;
        return response;
    }

    public async Task<TxnResponse> TransactAsync(RpcCall call, TxnRequest request)
    {
        RpcException.ThrowIfRefused(TxnRules.Refuse(request, member.Config.MaximumTxnOperations));
        bool hasLongKey = TxnRules.HasOperation(request, operation => operation.RequestPut?.Key.Length > member.Config.MaximumKeyBytes);
        RpcException.ThrowIfRefused(hasLongKey ? V3Errors.RequestTooLarge : null);
        member.RightsOf(call).Demand(request, member.View.Leases);
        bool isWrite = TxnRules.HasOperation(request, operation => operation.RequestRange is null);
        var answer = isWrite ? await WriteAsync(call, request) : await ReadAsync(call, request);
        if (!answer.IsQuick)
        {
            await LongWork.BeginAsync();
            await call.BeginLargeAsync(answer.SortBytes, call.Cancel);
        }

        var response = answer.Complete(call.Lists);
        response.Header = member.Header(answer.Revision);
        return response;
    }

    public async Task<EmptyResponse> CompactAsync(RpcCall call, CompactionRequest request)
    {
        var rights = member.RightsOf(call);
        rights.Demand(rights.MayCompact);
        var outcome = await member.ProposeAsync(call, new V3Command.Compact(request.Revision));
        return new() { Header = member.Header(outcome.Revision) };
    }

    private static long CostOf(TxnRequest request) => Math.Max(request.Success.Sum(CostOf), request.Failure.Sum(CostOf));

    private static long CostOf(RequestOp operation) => operation switch
    {
        { RequestTxn: { } nested } => CostOf(nested),
        { RequestPut: { } put } => WriteBudget.CostOf(put.Key.Length + put.Value.Length, 1 + put.Key.Span.Count((byte)'/')),
        _ => 0,
    };

    private async Task<TxnAnswer> ReadAsync(RpcCall call, TxnRequest request)
    {
        // Comparisons alone have no field that would allow an old view.
        bool isSerializable = TxnRules.HasOperation(request, _ => true)
            && !TxnRules.HasOperation(request, operation => !operation.RequestRange.Serializable);
        var view = isSerializable ? member.View : await member.ReadAsync(call);
        if (request.Compare.Count > 0 || request.Success.Count > 1)
        {
            await LongWork.BeginAsync();
        }

        var outcome = new Transaction(view, edit: null).Run(request);
        RpcException.ThrowIfRefused(outcome.Refusal);
        return outcome.Answer!;
    }

    private async Task<TxnAnswer> WriteAsync(RpcCall call, TxnRequest request)
    {
        if (request.CalculateSize() > member.Config.MaximumV3RequestBytes)
        {
            throw new RpcException(V3Errors.RequestTooLarge);
        }

        if (member.Local.Store.Quota.Alarm is not null && TxnRules.HasOperation(request, operation => !Fits(operation.RequestPut)))
        {
            throw new RpcException(V3Errors.NoSpace);
        }

        return (await member.ProposeAsync(call, new V3Command.Txn(request), CostOf(request))).Answer!;
    }

    private bool Fits(PutRequest? put) =>
        put is null || member.Local.Store.Quota.Allows(put.Key.Length, put.Value.Length, member.View.Keys.Find(put.Key.Span)?.Value.Length);
}
