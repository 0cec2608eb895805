using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;
using Coreutil.Tests.Etcd.Server.V3;

namespace Coreutil.Tests.Etcd.Client.V3;

// A lease ends while its client is suspended, or with a restore of etcd.
public sealed class LostLeaseTests : MemberWithV3
{
    private static readonly TimeSpan _ttl = TimeSpan.FromMinutes(10);

    [Fact]
    public async Task A_write_takes_a_new_lease_and_a_renewal_reports_the_lost_keys()
    {
        await StartAsync();
        using var http = new EtcdHttpClient(new() { Endpoints = [Member.Url], EndpointTimeout = Eventually.Timeout });
        var keys = new GatewayKeys(new(http), new SteppedTime());
        Assert.Equal(["/k"], await keys.RenewAsync([new("/k", "v")], _ttl, Cancel));

        for (int loss = 0; loss < 2; loss++)
        {
            await keys.SetAsync("/k", "v", new(_ttl) { IsRenewed = true }, Cancel);
            await Client.RevokeAsync((await Client.GetAsync("/k"))!.Lease);
        }

        Assert.Equal(["/k"], await keys.RenewAsync([new("/k", "v")], _ttl, Cancel));
    }
}
