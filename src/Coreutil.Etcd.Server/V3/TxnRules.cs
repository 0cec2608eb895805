using Coreutil.Etcd.Rpc;
using Google.Protobuf;
using static Coreutil.Etcd.Rpc.RequestOp;

namespace Coreutil.Etcd.Server.V3;

/// <summary>The checks of a transaction that need no store. They cover both branches, and have the order of upstream etcd.</summary>
internal static class TxnRules
{
    public static RpcError? Refuse(TxnRequest request, int mostOperations) =>
        RefuseForm(request, mostOperations) ?? (HasDuplicate(request) ? V3Errors.DuplicateKey : null);

    /// <summary>Returns the transaction and all that are nested in it.</summary>
    public static IEnumerable<TxnRequest> WithNested(TxnRequest request) =>
        request.Success.Concat(request.Failure).Select(operation => operation.RequestTxn).OfType<TxnRequest>().SelectMany(WithNested)
            .Prepend(request);

    /// <summary>True if the claim holds for an operation of either branch, at any depth.</summary>
    public static bool HasOperation(TxnRequest request, Func<RequestOp, bool> claim)
    {
        return request.Success.Any(Holds) || request.Failure.Any(Holds);

        bool Holds(RequestOp operation) => operation.RequestTxn is { } nested ? HasOperation(nested, claim) : claim(operation);
    }

    private static RpcError? RefuseForm(TxnRequest request, int mostOperations)
    {
        int operations = Math.Max(request.Compare.Count, Math.Max(request.Success.Count, request.Failure.Count));
        if (operations > mostOperations)
        {
            return V3Errors.TooManyOperations;
        }

        if (request.Compare.Select(RefuseCompare).FirstOrDefault(refusal => refusal is not null) is { } ofCompare)
        {
            return ofCompare;
        }

        return request.Success.Concat(request.Failure)
            .Select(operation => RefuseOperation(operation, mostOperations - operations))
            .FirstOrDefault(refusal => refusal is not null);
    }

    private static RpcError? RefuseCompare(Compare compare)
    {
        if (compare.Key.IsEmpty)
        {
            return V3Errors.EmptyKey;
        }

        // Upstream etcd takes an unknown comparison for a true one, which would let a write pass that its client has guarded.
        bool isKnown = Enum.IsDefined(compare.Target) && Enum.IsDefined(compare.Result);
        return isKnown ? null : V3Errors.Of(RpcCode.InvalidArgument, "a comparison has an unknown target or result");
    }

    private static RpcError? RefuseOperation(RequestOp operation, int mostOperations) => operation switch
    {
        { RequestTxn: { } nested } => RefuseForm(nested, mostOperations),
        { RequestRange.Key.IsEmpty: true } or { RequestPut.Key.IsEmpty: true } or { RequestDeleteRange.Key.IsEmpty: true } =>
            V3Errors.EmptyKey,
        { RequestRange: { } range } when !Enum.IsDefined(range.SortOrder) || !Enum.IsDefined(range.SortTarget) => V3Errors.InvalidSort,
        { RequestPut: { IgnoreValue: true, Value.IsEmpty: false } } => V3Errors.ValueProvided,
        { RequestPut: { IgnoreLease: true, Lease: not 0 } } => V3Errors.LeaseProvided,
        { RequestCase: RequestOneofCase.None } => V3Errors.KeyNotFound,
        _ => null,
    };

    private static bool HasDuplicate(TxnRequest request) => IsAmbiguous(request.Success) || IsAmbiguous(request.Failure);

    private static bool IsAmbiguous(IList<RequestOp> branch) => branch is not ([] or [{ RequestTxn: null }]) && Writes.Of(branch) is null;

    /// <summary>The keys that a branch may put, and the ranges that it may delete.</summary>
    private sealed class Writes
    {
        private readonly HashSet<ByteString> _puts = [];
        private readonly List<KeyRange> _deletes = [];

        /// <summary>Returns null if the branch may put a key twice, or put and delete it.</summary>
        public static Writes? Of(IList<RequestOp> branch)
        {
            var writes = new Writes();
            writes._deletes.AddRange(branch.Select(operation => operation.RequestDeleteRange).OfType<DeleteRangeRequest>().Select(RangeOf));
            foreach (var nested in branch.Select(operation => operation.RequestTxn).OfType<TxnRequest>())
            {
                // Only one of the two branches runs, so they may put the same key.
                var (success, failure) = (Of(nested.Success), Of(nested.Failure));
                if (success is null || failure is null || !success._puts.Union(failure._puts).All(writes.TryPut))
                {
                    return null;
                }

                writes._deletes.AddRange(success._deletes.Concat(failure._deletes));
            }

            return branch.All(operation => operation.RequestPut is not { } put || writes.TryPut(put.Key)) ? writes : null;
        }

        /// <summary>Upstream etcd takes the end "no limit" literally here, so a client may delete all keys and put new ones.</summary>
        private static KeyRange RangeOf(DeleteRangeRequest delete) =>
            delete.RangeEnd.IsEmpty ? KeyRange.Only(delete.Key.ToBytes()) : new(delete.Key.ToBytes(), delete.RangeEnd.ToBytes());

        private bool TryPut(ByteString key) => _puts.Add(key) && !_deletes.Exists(range => range.Contains(key.Span));
    }
}
