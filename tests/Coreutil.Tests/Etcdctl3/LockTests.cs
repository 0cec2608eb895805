using Coreutil.Core.Tasks;
using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Tests.Etcdctl3;

public sealed class LockTests : Etcdctl3Bench
{
    [Fact]
    public async Task A_waiter_gets_its_turn_only_when_all_before_it_are_gone()
    {
        await StartAsync();
        await CtlAsync(Own, "put l/holder v", "put l/waiter v");
        var turn = WaitForTurnAsync();
        await UntilQueuedAsync();

        await Client.DeleteAsync("l/waiter");
        await CtlAsync(Own, "put l/holder changed", "put l/later v");
        long released = (await Client.DeleteAsync("l/holder")).Header.Revision;

        Assert.Equal(released, (await turn).Header.Revision);
    }

    [Fact]
    public async Task A_waiter_whose_place_was_deleted_gets_no_turn()
    {
        await StartAsync();
        await Client.PutAsync("l/holder");
        var turn = WaitForTurnAsync();
        await UntilQueuedAsync();

        await CtlAsync(Own, "del l/ --prefix");

        Assert.Equal(RpcCode.NotFound, (await RefusalOfAsync(turn)).Code);
    }

    [Fact]
    public async Task A_command_that_fails_or_is_missing_fails_the_call_and_frees_the_lock()
    {
        await StartAsync();
        await File.WriteAllTextAsync(PathOf("job"), "exit 7", Cancel);

        AssertFails(await RunAsync(Own, $"etcdctl3 lock l sh {PathOf("job")}"), 7, "exit status 7");
        AssertFails(await RunAsync(Own, $"etcdctl3 lock l {PathOf("none")}"), 1, "cannot run");

        Assert.Empty((await Client.ListAsync("l/")).Kvs);
    }

    [Fact]
    public async Task A_leader_stays_until_its_signal_and_an_observer_sees_each_leader_once()
    {
        await StartAsync();
        using var client = NewClient();
        using CancellationTokenSource signal = new(), stop = new();
        var leaders = new List<string>();
        var observing = new LockQueue(client, "l").ObserveAsync(found => leaders.Add(found.Kvs[0].Value.ToStringUtf8()), stop.Token);
        var leading = RunAsync(Own, "etcdctl3 elect l first", signal: signal.Token);
        await Eventually.IsTrueAsync(() => leaders.Count > 0, "no leader");
        await CtlAsync(Own, "put l/0 second", "put l/1 third");
        Assert.False(leading.IsCompleted);

        await signal.CancelAsync();
        await leading;

        await Eventually.IsTrueAsync(() => leaders.Count > 1, "no successor");
        await stop.CancelAsync();
        await observing.EndAsync();
        Assert.Equal(["first", "second"], leaders);
    }

    [Fact]
    public async Task A_lock_with_a_longer_name_is_another_lock()
    {
        await StartAsync();
        await Client.PutAsync("longer/holder");

        Assert.Equal(7, Assert.Single((await WaitForTurnAsync()).Kvs).Lease);
    }

    private RpcClient NewClient() => new(new() { Endpoints = [Own] }, Eventually.Timeout, TimeProvider.System);

    private Task UntilQueuedAsync() => UntilAsync(async () => await Client.GetAsync("l/7") is not null);

    private async Task<RangeResponse> WaitForTurnAsync()
    {
        using var client = NewClient();
        await Client.GrantAsync(600, id: 7);
        return await new LockQueue(client, "l").WaitForTurnAsync(lease: 7, ByteString.Empty, Cancel).Soon();
    }
}
