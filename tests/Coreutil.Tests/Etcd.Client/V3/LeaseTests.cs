using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;
using Coreutil.Etcd.Rpc;
using Coreutil.Fleet.Registry;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Etcd.Client.V3;

/// <summary>The leases that keys share in a real etcd 3 (docs/reference/external-etcd-rules.md).</summary>
public sealed class LeaseTests
{
    private static readonly TimeSpan _ttl = TimeSpan.FromMinutes(10);

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(EtcdVersion.V34)]
    [InlineData(EtcdVersion.V35)]
    public async Task A_renewal_writes_nothing_finds_lost_keys_and_ends_unwanted_ones_also_in_a_full_store(EtcdVersion version)
    {
        await using var etcd = await RealEtcd.StartAsync(new DebianEtcd(version));
        using var http = etcd.Connect();
        var gateway = Gateway.WithGrpc(http, TimeProvider.System);
        var keys = new GatewayKeys(gateway, TimeProvider.System);
        KeyValuePair<string, string>[] values = [new("/s/kept", "v"), new("/s/gone", "v"), new("/s/taken", "v"), new("/s/unwanted", "v")];
        var written = await Task.WhenAll(values.Select(pair => keys.SetAsync(pair.Key, "v", new(_ttl) { IsRenewed = true }, Cancel)));

        Assert.Empty(await keys.RenewAsync(values, _ttl, Cancel));
        Assert.Equal(written.Max(write => write.EtcdIndex), await new ExactKeys(gateway).ReadRevisionAsync(Cancel));

        await keys.DeleteAsync("/s/gone", new(), Cancel);
        await keys.SetAsync("/s/taken", "other", new(), Cancel);
        var alarm = new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace, MemberID = 1 };
        await gateway.ChangeAsync(new("maintenance/alarm", alarm), Cancel);
        Assert.True((await Assert.ThrowsAsync<EtcdException>(() => keys.SetAsync("/k", "v", new(), Cancel))).IsStoreFull);

        Assert.Equal(["/s/gone", "/s/taken"], await keys.RenewAsync(values[..3], _ttl, Cancel));
        Assert.Equal(["/s/kept", "/s/taken"], (await keys.ListFilesAsync("/s", Cancel)).Select(node => node.Key));
    }

    [Fact]
    public async Task A_later_write_does_not_prolong_a_record_with_the_same_long_TTL()
    {
        await using var etcd = await RealEtcd.StartAsync(new DebianEtcd(EtcdVersion.V35));
        using var http = etcd.Connect();
        var time = new SteppedTime();
        var leases = new Leases(new(http), time);
        var day = new SetOptions(TimeSpan.FromDays(1));
        long ofRecord = await leases.TakeAsync(LeaseName.Of("/record", day)!, Cancel);
        Assert.Equal(ofRecord, await leases.TakeAsync(LeaseName.Of("/state", day)!, Cancel));

        time.Advance(TimeSpan.FromHours(12));

        Assert.NotEqual(ofRecord, await leases.TakeAsync(LeaseName.Of("/state", day)!, Cancel));
    }
}
