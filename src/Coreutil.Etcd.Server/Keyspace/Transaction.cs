using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V3;
using static Coreutil.Etcd.Rpc.RequestOp;

namespace Coreutil.Etcd.Server.Keyspace;

/// <summary>
/// Carries out one transaction. All comparisons, also nested ones, see the store before it. Each operation sees the earlier ones. All
/// refusals are found before the first change, so a refused transaction changes nothing.
/// </summary>
/// <param name="edit">Null for a transaction that only reads.</param>
internal sealed class Transaction(V3View start, StoreEdit? edit)
{
    private readonly List<RequestOp> _chosen = [];

    /// <summary>The result of each condition on the way, in the order in which the transactions begin.</summary>
    private readonly Queue<bool> _verdicts = [];

    private readonly List<(RangeQuery Query, RangeResponse Response)> _ranges = [];
    private readonly List<(IEnumerable<KeyEntry> Entries, DeleteRangeResponse Response)> _deletes = [];

    private long Revision => edit?.Revision ?? start.Revision;

    public V3Outcome Run(TxnRequest request)
    {
        Choose(request);
        if (FindRefusal() is { } refusal)
        {
            return new(refusal);
        }

        var response = Execute(request);
        return new(null) { Answer = new(response, Revision, _ranges, _deletes) };
    }

    private void Choose(TxnRequest request)
    {
        bool succeeded = request.Compare.All(compare => Comparison.Holds(compare, start.Keys));
        _verdicts.Enqueue(succeeded);
        foreach (var operation in succeeded ? request.Success : request.Failure)
        {
            if (operation.RequestTxn is { } nested)
            {
                Choose(nested);
            }
            else
            {
                _chosen.Add(operation);
            }
        }
    }

    /// <summary>As in upstream etcd, the refusal of any put comes before that of a range.</summary>
    private RpcError? FindRefusal()
    {
        RpcError? ofRange = null;
        foreach (var operation in _chosen)
        {
            if (operation.RequestPut is { } put && RefusePut(put) is { } ofPut)
            {
                return ofPut;
            }

            ofRange ??= operation.RequestRange is { } range ? start.RefuseRead(range.Revision) : null;
        }

        return ofRange;
    }

    private RpcError? RefusePut(PutRequest put)
    {
        if ((put.IgnoreValue || put.IgnoreLease) && start.Keys.Find(put.Key.Span) is null)
        {
            return V3Errors.KeyNotFound;
        }

        return put.Lease != 0 && start.Leases.Find(put.Lease) is null ? V3Errors.LeaseNotFound : edit!.RefusePut(put.Key.ToBytes());
    }

    private TxnResponse Execute(TxnRequest request)
    {
        var response = new TxnResponse { Header = new(), Succeeded = _verdicts.Dequeue() };
        foreach (var operation in response.Succeeded ? request.Success : request.Failure)
        {
            response.Responses.Add(operation.RequestCase switch
            {
                RequestOneofCase.RequestRange => new ResponseOp { ResponseRange = Read(operation.RequestRange) },
                RequestOneofCase.RequestPut => new ResponseOp { ResponsePut = Put(operation.RequestPut) },
                RequestOneofCase.RequestDeleteRange => new ResponseOp { ResponseDeleteRange = Delete(operation.RequestDeleteRange) },
                _ => new ResponseOp { ResponseTxn = Execute(operation.RequestTxn) },
            });
        }

        return response;
    }

    private RangeResponse Read(RangeRequest range)
    {
        var view = edit is null || range.Revision > 0 ? start : start with { Keys = edit.Keys };
        var response = new RangeResponse { Header = new() { Revision = Revision } };
        _ranges.Add((new(view, range), response));
        return response;
    }

    private PutResponse Put(PutRequest put)
    {
        var present = put.IgnoreValue || put.IgnoreLease ? edit!.Keys.Find(put.Key.Span) : null;
        byte[] value = put.IgnoreValue ? present?.Value ?? [] : put.Value.ToBytes();
        long lease = put.IgnoreLease ? present?.Lease ?? 0 : put.Lease;
        var before = edit!.Put(put.Key.ToBytes(), value, lease, keepsTtl: put.IgnoreLease);
        return new() { Header = new() { Revision = Revision }, PrevKv = put.PrevKv ? before?.ToMessage() : null };
    }

    private DeleteRangeResponse Delete(DeleteRangeRequest delete)
    {
        var response = new DeleteRangeResponse();
        var entries = edit!.Keys.In(KeyRange.Of(delete.Key, delete.RangeEnd));
        foreach (var entry in entries)
        {
            edit.Delete(entry.Key, "delete");
            response.Deleted++;
        }

        if (delete.PrevKv)
        {
            _deletes.Add((entries, response));
        }

        response.Header = new() { Revision = Revision };
        return response;
    }
}
