using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Tests.Etcd.Client;

public sealed class LeaseRenewalTests
{
    private static readonly TimeSpan _third = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan _pause = TimeSpan.FromMilliseconds(200);

    private readonly SteppedTime _time = new();

    /// <summary>The TTL that the member answers. Null while it has no leader.</summary>
    private long? _ttl = 3;

    [Fact]
    public async Task A_lease_outlasts_an_outage_that_ends_within_its_TTL()
    {
        var renewing = RenewAsync();
        await LoseLeaderUntilAsync(TimeSpan.FromMilliseconds(2400));

        _ttl = 6;
        _time.Advance(_pause);

        await _time.UntilAwaitedAsync(2 * _third);
        _ttl = 0;
        _time.Advance(2 * _third);
        Assert.Equal([3, 6], await renewing);
    }

    [Fact]
    public async Task The_holder_learns_within_the_TTL_that_no_member_has_renewed_it()
    {
        var renewing = RenewAsync();
        await LoseLeaderUntilAsync((3 * _third) - _pause);

        _time.Advance(_pause);

        Assert.Matches("no member has renewed", (await Assert.ThrowsAsync<RpcException>(() => renewing)).Message);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_renewal_outlasts_a_member_that_freezes_or_stops(bool freezes)
    {
        int calls = 0;
        await using var first = await ScriptedRpc.StartAsync((_, _) => ++calls == 1 ? [new LeaseKeepAliveResponse { TTL = 3 }] : Fail());
        await using var second = await ScriptedRpc.StartAsync((_, _) => [new LeaseKeepAliveResponse()]);
        using var client = new RpcClient(
            new() { Endpoints = [first.Url, second.Url], EndpointTimeout = Eventually.Timeout }, Eventually.Timeout, _time);

        var renewing = LeaseRenewal.RunAsync(client, lease: 7, _ => { }, TestContext.Current.CancellationToken);
        await _time.PassAsync(_third);
        await _time.PassUntilAsync(renewing, _pause);

        Assert.Equal(freezes ? 2 : 3, calls);

        IEnumerable<IMessage> Fail()
        {
            _time.Advance(freezes ? _third : TimeSpan.Zero);
            throw new RpcException(new(calls == 2 && !freezes ? RpcCode.Canceled : RpcCode.Unavailable, "stopping"));
        }
    }

    private async Task LoseLeaderUntilAsync(TimeSpan end)
    {
        await _time.UntilAwaitedAsync(_third);
        _ttl = null;
        _time.Advance(_third);
        while (_time.Now < end)
        {
            await _time.PassAsync(_pause);
        }

        await _time.UntilAwaitedAsync(_pause);
    }

    private async Task<List<long>> RenewAsync()
    {
        await using var member = await ScriptedRpc.StartAsync(
            (_, _) => [new LeaseKeepAliveResponse { TTL = _ttl ?? throw new RpcException(new(RpcCode.Unavailable, "no leader")) }]);
        using var client = member.Connect(_time);
        var renewals = new List<long>();
        await LeaseRenewal.RunAsync(client, lease: 7, lease => renewals.Add(lease.TTL), TestContext.Current.CancellationToken).Soon();
        return renewals;
    }
}
