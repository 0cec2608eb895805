using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V3;
using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Applets.Etcd;

// etcd(1), --keep-learners.
public sealed class KeptLearnerTests
{
    [Fact]
    [SlowTest]
    public async Task A_learner_has_no_vote_until_a_client_promotes_it_even_under_a_leader_without_the_flag()
    {
        await using RunningEtcd first = new("a"), kept = new("b"), later = new("c");
        await first.StartAsync("--enable-v3 --keep-learners --max-learners 1");
        ulong id = await AddLearnerAsync(first, kept.PeerUrl);
        Assert.Equal(V3Errors.TooManyLearners, (await Assert.ThrowsAsync<RpcException>(() => AddLearnerAsync(first, later.PeerUrl))).Error);
        Assert.False(await TryPromoteAsync(first, id));
        await first.StartAsync();
        string joining = $"--initial-cluster-state existing --initial-cluster a={first.PeerUrl},b={kept.PeerUrl}";
        await kept.StartAsync(joining);
        await kept.UntilLoggedAsync("published");

        // The leader promotes a later learner, so it has passed over the kept one.
        ulong ordinary = await AddLearnerAsync(first, later.PeerUrl);
        await later.StartAsync($"{joining},c={later.PeerUrl} --keep-learners");
        await kept.UntilLoggedAsync($"AddVoter {ordinary:x}");
        Assert.Matches("^503 .*is a learner", await RunningEtcd.GetAsync($"{kept.Url}/readyz"));
        Assert.Matches("^503", await RunningEtcd.GetAsync($"{kept.Url}/readyz/non_learner"));
        await kept.UntilMetricAsync("etcd_server_is_learner 1\n");

        await later.UntilAsync(() => TryPromoteAsync(later, id));
        await kept.UntilMetricAsync("etcd_server_is_learner 0");
        Assert.Matches($"peer_sent_bytes_total{{To=\"{id:x}\"}} [1-9]", await RunningEtcd.GetAsync($"{first.Url}/metrics"));
    }

    [Fact]
    public async Task A_learner_that_is_down_does_not_prevent_another_one()
    {
        await using var etcd = new RunningEtcd();
        await etcd.StartAsync("--enable-v3 --keep-learners");

        ulong first = await AddLearnerAsync(etcd, DebianEtcd.FreeUrl());

        Assert.NotEqual(first, await AddLearnerAsync(etcd, DebianEtcd.FreeUrl()));
    }

    private static async Task<ulong> AddLearnerAsync(RunningEtcd asked, string peerUrl)
    {
        using var client = new V3Client(asked.Url);
        var request = new MemberAddRequest { PeerURLs = { peerUrl }, IsLearner = true };
        return (await client.CallAsync("etcdserverpb.Cluster/MemberAdd", request, MemberAddResponse.Parser)).Member.ID;
    }

    private static async Task<bool> TryPromoteAsync(RunningEtcd asked, ulong id)
    {
        using var client = new V3Client(asked.Url);
        try
        {
            await client.CallAsync("etcdserverpb.Cluster/MemberPromote", new MemberRequest { ID = id });
            return true;
        }
        catch (RpcException refused) when (refused.Error == V3Errors.LearnerNotReady)
        {
            return false;
        }
    }
}
