using System.Globalization;
using Coreutil.Core.Go;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;
using static Coreutil.Etcd.Rpc.Compare.Types;

namespace Coreutil.Etcd.Client.V3;

/// <summary>The transactions and watches of this client as messages of the v3 API.</summary>
internal static class KeyMessages
{
    public static TxnRequest RequestOf(Transaction transaction) => new()
    {
        Compare = { transaction.Conditions.Select(CompareOf) },
        Success = { transaction.Operations.Select(RequestOf) },
        Failure = { transaction.Otherwise.Select(RequestOf) },
    };

    public static WatchRequest WatchOf(KeyRange range, ulong firstRevision) => new()
    {
        CreateRequest = new() { Key = Bytes(range.Start), RangeEnd = Bytes(range.End), StartRevision = (long)firstRevision, PrevKv = true },
    };

    public static TransactionResult ResultOf(TxnResponse answer) =>
        new(answer.Succeeded, (ulong)answer.Header.Revision, [.. answer.Responses.Select(ResultOf)])
        {
            ClusterId = ClusterOf(answer.Header),
        };

    public static KeyEvent EventOf(Event happened) => KeyOf(happened.Kv ?? throw GatewayFailure.NotTheGateway())
        .ToEvent(happened.PrevKv is { } previous ? KeyOf(previous) : null, isRemoval: happened.Type == Event.Types.EventType.Delete);

    public static ByteString Bytes(string? text) => UnsafeByteOperations.UnsafeWrap(RawText.Encode(text ?? ""));

    public static string ClusterOf(ResponseHeader header) =>
        header.ClusterId == 0 ? "" : header.ClusterId.ToString(CultureInfo.InvariantCulture);

    private static Compare CompareOf(Condition condition)
    {
        Compare compare = condition switch
        {
            { Value: { } value } => new() { Target = CompareTarget.Value, Value = Bytes(value) },
            { Lease: { } lease } => new() { Target = CompareTarget.Lease, Lease = lease },
            { Index: { } index, MayBeOlder: true } =>
                new() { Target = CompareTarget.Mod, ModRevision = (long)index + 1, Result = CompareResult.Less },
            { Index: { } index } => new() { Target = CompareTarget.Mod, ModRevision = (long)index },
            _ => new() { Target = CompareTarget.Version, Version = 0, Result = condition.MustExist ? CompareResult.Greater : default },
        };
        (compare.Key, compare.RangeEnd) = (Bytes(condition.Range.Start), Bytes(condition.Range.End));
        return compare;
    }

    private static RequestOp RequestOf(Operation operation)
    {
        var (key, end) = (Bytes(operation.Keys.Start), Bytes(operation.Keys.End));
        return operation switch
        {
            Operation.Read read => new()
            {
                RequestRange = new()
                {
                    Key = key,
                    RangeEnd = end,
                    Limit = read.Limit,
                    Revision = (long)read.Revision,
                    Serializable = read.IsLocal,
                    KeysOnly = !read.HasValues,
                    SortOrder = read.IsBackward ? RangeRequest.Types.SortOrder.Descend : default,
                },
            },
            Operation.Put put => new()
            {
                RequestPut = new()
                {
                    Key = key,
                    Value = Bytes(put.Value),
                    IgnoreValue = put.Value is null,
                    Lease = put.Lease,
                    PrevKv = true,
                },
            },
            _ => new() { RequestDeleteRange = new() { Key = key, RangeEnd = end, PrevKv = end.IsEmpty } },
        };
    }

    private static OperationResult ResultOf(ResponseOp result) => result switch
    {
        { ResponseRange: { } range } => new([.. range.Kvs.Select(KeyOf)], Removed: 0, range.More),
        { ResponseDeleteRange: { } delete } => new([.. delete.PrevKvs.Select(KeyOf)], delete.Deleted, HasMore: false),
        _ => new(result.ResponsePut?.PrevKv is { } replaced ? [KeyOf(replaced)] : [], Removed: 0, HasMore: false),
    };

    private static StoredKey KeyOf(KeyValue key) =>
        new(RawText.Decode(key.Key.Span), new(key.Value.ToByteArray()), (ulong)key.CreateRevision, (ulong)key.ModRevision, key.Lease);
}
