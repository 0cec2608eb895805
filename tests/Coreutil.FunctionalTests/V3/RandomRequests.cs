using Coreutil.Etcd.Rpc;
using Google.Protobuf;
using static Coreutil.Etcd.Rpc.Compare.Types;
using static Coreutil.Etcd.Rpc.RangeRequest.Types;
using static Coreutil.Etcd.Rpc.WatchCreateRequest.Types;

namespace Coreutil.FunctionalTests.V3;

/// <summary>Makes requests of the v3 API, also wrong ones, about so few keys and leases that they often meet.</summary>
internal sealed class RandomRequests(int seed)
{
    /// <summary>Upstream etcd keeps the order of equal entries only when it sorts at most twelve.</summary>
    private static readonly ByteString[] _keys =
    [
        .. ((string[])["/a", "/a-b", "/a/", "/a/b", "/a/b/c", "/a/c", "/a//b", "/_h", "/é", "a"]).Select(V3Client.Bytes),
        ByteString.CopyFrom((byte)'/', 0x80),
        ByteString.CopyFrom(0xFF, 0xFF),
    ];

    private static readonly ByteString[] _values = [ByteString.Empty, V3Client.Bytes("1"), V3Client.Bytes("2"), ByteString.CopyFrom(0xFE)];

    private readonly Random _random = new(seed);

    /// <summary>The present revision. The requests name revisions near it.</summary>
    public long Revision { get; set; } = 1;

    public int Next(int limit) => _random.Next(limit);

    public long Lease() => 1 + Next(4);

    public long NearRevision() => Math.Max(1, Revision + 1 - Next(OneIn(4) ? 60 : 8));

    public RangeRequest Range()
    {
        var range = new RangeRequest { Key = Key(), RangeEnd = End(), KeysOnly = OneIn(6), CountOnly = OneIn(8), Serializable = OneIn(4) };
        range.Limit = OneIn(3) ? Next(5) : 0;
        range.Revision = OneIn(3) ? NearRevision() : 0;
        (range.SortOrder, range.SortTarget) = OneIn(3) ? (Any<SortOrder>(), Any<SortTarget>()) : default;
        if (OneIn(5))
        {
            (range.MinModRevision, range.MaxModRevision) = (Filter(), Filter());
            (range.MinCreateRevision, range.MaxCreateRevision) = (Filter(), Filter());
        }

        return range;
    }

    public PutRequest Put()
    {
        var put = new PutRequest { Key = Key(), PrevKv = OneIn(2), IgnoreValue = OneIn(12), IgnoreLease = OneIn(12) };
        put.Value = put.IgnoreValue && !OneIn(5) ? ByteString.Empty : Of(_values);
        put.Lease = OneIn(5) ? Lease() : 0;
        return put;
    }

    public DeleteRangeRequest Delete() => new() { Key = Key(), RangeEnd = OneIn(2) ? ByteString.Empty : End(), PrevKv = OneIn(2) };

    /// <summary>Upstream etcd crashes if a transaction deletes a key, and then keeps its value or lease in a put.</summary>
    public TxnRequest Txn()
    {
        var request = Txn(depth: 0);
        var all = OperationsOf(request).ToList();
        bool deletes = all.Exists(operation => operation.RequestDeleteRange is not null);
        return deletes && all.Exists(operation => operation.RequestPut is { IgnoreValue: true } or { IgnoreLease: true }) ? Txn() : request;
    }

    public WatchCreateRequest Watch() => new()
    {
        Key = Of(_keys),
        RangeEnd = End(),
        StartRevision = Math.Min(Revision, NearRevision()),
        PrevKv = OneIn(2),
        Filters = { Some(2, Any<FilterType>) },
    };

    private static IEnumerable<RequestOp> OperationsOf(TxnRequest request) =>
        request.Success.Concat(request.Failure)
            .SelectMany(operation => operation.RequestTxn is { } nested ? OperationsOf(nested) : [operation]);

    private TxnRequest Txn(int depth) => new()
    {
        Compare = { Some(3, Condition) },
        Success = { Some(4, () => Operation(depth)) },
        Failure = { Some(3, () => Operation(depth)) },
    };

    private bool OneIn(int cases) => Next(cases) == 0;

    private T Of<T>(T[] choices) => choices[Next(choices.Length)];

    private T Any<T>()
        where T : struct, Enum => Of(Enum.GetValues<T>());

    private T[] Some<T>(int limit, Func<T> make) => [.. Enumerable.Range(0, Next(limit)).Select(_ => make())];

    private long Filter() => OneIn(2) ? NearRevision() : 0;

    private ByteString Key() => OneIn(200) ? ByteString.Empty : Of(_keys);

    private ByteString End() => Next(5) switch
    {
        0 => ByteString.Empty,
        1 => ByteString.CopyFrom(0),
        2 => V3Client.Bytes("/a0"),
        _ => Of(_keys),
    };

    private Compare Condition()
    {
        var compare = new Compare { Key = Key(), RangeEnd = OneIn(4) ? End() : ByteString.Empty, Result = Any<CompareResult>() };
        switch (compare.Target = Any<CompareTarget>())
        {
            case CompareTarget.Version:
                compare.Version = Next(3);
                break;
            case CompareTarget.Create:
                compare.CreateRevision = Filter();
                break;
            case CompareTarget.Mod:
                compare.ModRevision = Filter();
                break;
            case CompareTarget.Value:
                compare.Value = Of(_values);
                break;
            default:
                compare.Lease = OneIn(2) ? Lease() : 0;
                break;
        }

        return compare;
    }

    private RequestOp Operation(int depth) => Next(depth < 2 ? 8 : 7) switch
    {
        < 3 => new() { RequestPut = Put() },
        < 6 => new() { RequestRange = Range() },
        6 => new() { RequestDeleteRange = Delete() },
        _ => new() { RequestTxn = Txn(depth + 1) },
    };
}
