using Coreutil.Cluster.Setup;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Tests.Cluster.Setup;

public sealed class StartedServicesTests : PreparedMember
{
    private StartedServices Services => new(Member, Files, TimeProvider.System);

    [Fact]
    public async Task A_member_tells_the_cluster_its_machine_key_and_its_peer_URL()
    {
        await Etcd.StartAsync();

        await Services.RegisterAsync(Cancel);

        var member = Assert.Single(await Etcd.Members.ListAsync(Cancel));
        Assert.Equal(Member.PeerUrl, Assert.Single(member.PeerUrls));
        Assert.Equal(Store.Own with { MemberId = member.IdText }, (await ReadRosterAsync()).Hosts["a"]);
    }

    [Fact]
    public async Task A_removed_worker_is_told_so_at_once()
    {
        await StartAsync();
        await Store.Roster.WriteAsync(await AddWorkerAsync() with { State = HostState.Removed }, Cancel);

        Assert.Matches("was removed", await RefusalOfAsync(new StartedServices(Member, FilesOf("w"), Time).RegisterAsync(Cancel)));
    }

    [Fact]
    public async Task Only_the_first_switch_to_v3_counts_as_a_change()
    {
        await StartAsync();

        Assert.True(await Services.EnableV3Async(Cancel));
        Assert.False(await Services.EnableV3Async(Cancel));
    }
}
