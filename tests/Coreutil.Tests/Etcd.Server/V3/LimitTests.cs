using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V3;
using static Coreutil.Tests.Shared.V3Client;

namespace Coreutil.Tests.Etcd.Server.V3;

public sealed class LimitTests : MemberWithV3
{
    [Fact]
    public async Task Requests_beyond_a_limit_get_the_errors_of_etcd()
    {
        await Member.StartAsync(Config with { MaximumWatches = 1 });
        var many = new TxnRequest { Success = { Enumerable.Range(0, 129).Select(number => Put($"/{number}")) } };
        using var watches = await Client.WatchAsync(new() { Key = Bytes("/w") });
        await watches.ReadAsync();

        watches.Send(new WatchRequest { CreateRequest = new() { Key = Bytes("/w") } });

        Assert.Equal(V3Errors.TooManyRequests.Message, (await watches.ReadAsync()).CancelReason);
        Assert.Equal(V3Errors.TooManyOperations, await RefusalOfAsync(Client.TransactAsync(many)));
        Assert.Equal(V3Errors.RequestTooLarge, await RefusalOfAsync(Client.PutAsync("/a", new string('x', 1600 << 10))));
        Assert.Equal(V3Errors.RequestTooLarge, await RefusalOfAsync(Client.PutAsync(new string('k', 33 << 10))));
        Assert.Equal(RpcCode.ResourceExhausted, (await RefusalOfAsync(Client.PutAsync("/a", new string('x', 3 << 20)))).Code);
        Assert.Equal(RpcCode.Unimplemented, (await RefusalOfAsync(Client.CallAsync("etcdserverpb.KV/RangeStream", many))).Code);
        Assert.Equal(2, await Client.PutAsync("/a", new string('x', 1500 << 10)));
    }

    [Fact]
    public async Task A_full_store_takes_deletes_and_recovers_by_itself()
    {
        await Member.StartAsync(Config with { QuotaBytes = 1 << 20 });
        string value = new('x', 600 << 10);
        await Client.PutAsync("/a", value);
        await Client.PutAsync("/b", value);

        Assert.Equal(V3Errors.NoSpace, await RefusalOfAsync(Client.PutAsync("/c", value)));
        Assert.Equal([AlarmType.Nospace], await AlarmsAsync());

        await Client.DeleteAsync("/a");
        Assert.Empty(await AlarmsAsync());
        await Client.PutAsync("/c", value);

        async Task<IEnumerable<AlarmType>> AlarmsAsync() =>
            (await Client.CallAsync("etcdserverpb.Maintenance/Alarm", new AlarmRequest(), AlarmResponse.Parser))
                .Alarms.Select(one => one.Alarm);
    }

    [Fact]
    public async Task The_history_keeps_its_budget_and_a_watcher_that_does_not_read_is_cancelled_without_a_gap()
    {
        await Member.StartAsync(Config with { HistoryBytes = 1 << 20 });
        using var slow = Connect();
        using var watch = await slow.WatchAsync(new() { Key = Bytes("/a") });
        long seen = (await watch.ReadAsync()).Header.Revision;

        for (int number = 0; number < 100; number++)
        {
            await Client.PutAsync("/a", new string('x', 200 << 10));
        }

        await UntilAsync(async () => (await Client.StatusAsync()).DbSize < 2 << 20);
        var response = await watch.ReadAsync();
        for (; !response.Canceled; response = await watch.ReadAsync())
        {
            Assert.All(response.Events, change => Assert.Equal(++seen, change.Kv.ModRevision));
        }

        Assert.InRange(response.CompactRevision, seen + 2, 101);
    }
}
