using Coreutil.Etcd.Rpc;
using Coreutil.FunctionalTests.Cluster;

namespace Coreutil.FunctionalTests.V3;

public sealed class LeaderlessTests
{
    private const string NoLeader = "etcdserver: no leader";

    [Fact]
    public async Task A_watch_that_needs_a_leader_is_taken_during_an_election_and_refused_when_it_has_no_result()
    {
        await using var cluster = await TestCluster.StartAsync(3, "--enable-v3", "--election-timeout", "2000");
        var leader = await cluster.LeaderAsync();
        var followers = cluster.Members.Where(member => member != leader).ToList();
        using var client = new V3Client(followers[0].ClientUrl) { Metadata = { ["hasleader"] = "true" } };
        using var observer = new V3Client(followers[0].ClientUrl);
        await client.PutAsync("/a");
        await followers[1].EndAsync("KILL");
        await leader.EndAsync("KILL");
        await cluster.UntilAsync(async () => (await observer.StatusAsync()).Leader == 0, TimeSpan.FromSeconds(30), "the leader stays");

        using var watch = await client.WatchAsync(new() { Key = V3Client.Bytes("/a") });

        Assert.True((await watch.ReadAsync()).Created);
        Assert.Equal(NoLeader, (await Assert.ThrowsAsync<RpcException>(watch.ReadAsync)).Error.Message);
        Assert.Equal(NoLeader, (await Assert.ThrowsAsync<RpcException>(client.StatusAsync)).Error.Message);
    }
}
