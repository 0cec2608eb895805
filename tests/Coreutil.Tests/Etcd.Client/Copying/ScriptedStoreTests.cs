using Coreutil.Etcd.Client.Copying;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Tests.Etcd.Client.Copying;

// What a copy makes of answers that a real store gives only at rare moments.
public sealed class ScriptedStoreTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(30, 60, 30L)]
    [InlineData(61, 60, 60L)]
    [InlineData(0, 60, 1L)]
    [InlineData(-1, 0, null)]
    public Task A_lease_is_read_with_a_time_that_a_target_takes(long left, long granted, long? read) => UseAsync(
        (_, _) => new LeaseTimeToLiveResponse { TTL = left, GrantedTTL = granted },
        async store => Assert.Equal(read, (await store.FindLeaseAsync(7, Cancel))?.TTL));

    [Theory]
    [InlineData(RpcCode.Unimplemented, "unknown method /coreutil.Copy/Describe", typeof(CopyException))]
    [InlineData(RpcCode.PermissionDenied, "denied", typeof(RpcException))]
    public Task An_old_or_refusing_coreutil_is_not_taken_for_upstream_etcd(RpcCode code, string reason, Type failure) => UseAsync(
        (method, _) => method == "Describe" ? throw new RpcException(new(code, reason)) : new EmptyResponse { Header = new() },
        store => Assert.ThrowsAsync(failure, () => Store.OpenAsync(store.Client, Cancel)));

    [Fact]
    public Task The_revision_is_that_of_the_TTLs_which_coreutil_has_listed() => UseAsync(
        (method, _) => new EmptyResponse { Header = new() { Revision = method == "Describe" ? 6 : 5 } },
        async store => Assert.Equal(6, (await Store.OpenAsync(store.Client, Cancel)).Revision));

    [Theory]
    [InlineData(RpcCode.NotFound, 0)]
    [InlineData(RpcCode.ResourceExhausted, 7)]
    public Task A_refused_key_fails_the_copy_unless_its_lease_has_ended(RpcCode code, long lease) => UseAsync(
        (_, _) => throw new RpcException(new(code, "no")),
        store => Assert.ThrowsAsync<CopyException>(() => WriteAsync(store, [new() { Lease = lease }])));

    [Fact]
    public async Task A_batch_ends_before_it_is_too_large_for_a_request()
    {
        var methods = new List<string>();
        var large = new KeyValue { Value = ByteString.CopyFrom(new byte[200_000]) };

        await UseAsync(Answer, store => WriteAsync(store, Enumerable.Repeat(large, 5)));

        Assert.Equal(["Txn", "Txn", "Put"], methods);

        IMessage Answer(string method, byte[] request)
        {
            methods.Add(method);
            return new EmptyResponse();
        }
    }

    [Fact]
    public async Task Upstream_etcd_gets_the_rest_of_a_lease_and_the_waiters_of_a_lock_by_their_age()
    {
        var sent = new List<long>();
        KeyValue[] keys =
            [new() { Lease = 2, CreateRevision = 5, ModRevision = 5 }, new() { Lease = 1, CreateRevision = 4, ModRevision = 6 }];

        await UseAsync(Answer, async store =>
        {
            await new TargetWriter(store, sourceRevision: 1, Cancel).GrantAsync([new() { ID = 1, TTL = 30, GrantedTTL = 60 }]);
            await WriteAsync(store, keys);
        });

        Assert.Equal([30, 1, 2], sent);

        IMessage Answer(string method, byte[] request)
        {
            sent.Add(method == "Put" ? PutRequest.Parser.ParseFrom(request).Lease : LeaseGrantRequest.Parser.ParseFrom(request).TTL);
            return new EmptyResponse();
        }
    }

    [Theory]
    [InlineData(Event.Types.EventType.Delete, 0)]
    [InlineData(Event.Types.EventType.Put, 2)]
    public async Task The_history_is_read_to_its_end_and_only_a_deletion_is_an_expiry(Event.Types.EventType last, int lines)
    {
        IMessage[] history =
        [
            new WatchResponse { Events = { EventAt(2) } },
            new WatchResponse { Events = { EventAt(3), new Event(EventAt(4)) { Type = last } } },
            new WatchResponse { Canceled = true },
        ];
        await using var member = await ScriptedRpc.StartAsync(
            (method, _) => method == "Watch" ? history : [new EmptyResponse { Header = new() { Revision = 4 } }]);
        using var client = member.Connect(new SteppedTime());

        var changes = await LaterChanges.FindAsync(new(client, 1, null, new(IsOn: false, [], [])), hasExpired: _ => true, Cancel).Soon();

        Assert.Equal(lines, changes.Count);

        static Event EventAt(long revision) =>
            new() { Type = Event.Types.EventType.Delete, Kv = new() { ModRevision = revision }, PrevKv = new() };
    }

    [Fact]
    public async Task A_target_that_forgets_a_role_gets_no_key()
    {
        var empty = new EmptyResponse { Header = new() };
        await using var target = await ScriptedRpc.StartAsync((_, _) => [empty]);

        var copy = UseAsync(
            (method, _) => method == "RoleList" ? new AuthRoleListResponse { Roles = { "r" } } : empty,
            source => StoreCopy.RunAsync(source.Client, new() { Endpoints = [target.Url] }, allowsOpen: false, new(), Cancel));

        Assert.Equal("the role r differs in the target", (await Assert.ThrowsAsync<CopyException>(() => copy)).Message);
    }

    private static async Task WriteAsync(Store target, IEnumerable<KeyValue> keys)
    {
        var writer = new TargetWriter(target, sourceRevision: 1, Cancel);
        foreach (var key in keys)
        {
            await writer.AddAsync(key);
        }

        await writer.FinishAsync();
    }

    private static async Task UseAsync(Func<string, byte[], IMessage> answer, Func<Store, Task> use)
    {
        await using var member = await ScriptedRpc.StartAsync((method, request) => [answer(method, request)]);
        using var client = member.Connect(new SteppedTime());
        await use(new(client, Revision: 1, Details: null, new(IsOn: false, [], []))).Soon();
    }
}
