using System.Text.RegularExpressions;
using Coreutil.FunctionalTests.Cluster;

namespace Coreutil.FunctionalTests.Etcd;

/// <summary>
/// Programs with upstream etcd's client library in Go: etcdctl 3.4, which still has the commands of the v2 API, and vip-manager.
/// </summary>
public sealed partial class GoClientTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Upstream_etcdctl_prints_the_same_for_this_etcd_and_for_a_real_one()
    {
        string etcdctl = DebianEtcd.Find(program: "etcdctl");
        var (real, realUrl) = await Daemon.StartAsync(new DebianEtcd { HasV2 = true }, _directory["real"]);
        await using var first = real;
        var (own, ownUrl) = await Daemon.StartEtcdAsync(_directory["own"]);
        await using var second = own;

        string[] answers = await Task.WhenAll(AskAsync(real, realUrl), AskAsync(own, ownUrl));

        Assert.Equal(answers[0], answers[1]);
        Assert.Contains("Authentication Disabled", answers[1], StringComparison.Ordinal);

        async Task<string> AskAsync(Daemon daemon, string url)
        {
            // The output contains indexes. The test therefore waits until the cluster's version has been written.
            await daemon.UntilAsync(
                async () => !(await Daemon.Http.GetStringAsync(new Uri($"{url}/version"))).Contains("not_decided", StringComparison.Ordinal),
                TimeSpan.FromSeconds(30),
                "the cluster has no version");
            var outcome = await Published.RunAsync(
                "bash", [Path.Combine(Published.Root, "tests", "Coreutil.FunctionalTests", "Etcd", "etcdctl.sh"), etcdctl, url],
                environment: new Dictionary<string, string> { ["ETCDCTL_API"] = "2" });
            return Changing().Replace(outcome.Output + outcome.Error, "…");
        }
    }

    [Fact]
    public async Task Vip_manager_configures_the_address_according_to_Patronis_key()
    {
        string program = PeerFiles.Cached("vip-manager/usr/bin/vip-manager");
        await using var cluster = await TestCluster.StartAsync(1);
        var member = cluster.Members[0];
        string machine = cluster.Network.Namespace(0);
        string address = cluster.Network.Address(100);
        await using var manager = await Daemon.StartAsync(
            "ip",
            [
                "netns", "exec", machine, program, $"--ip={address}", "--netmask=24", "--interface=eth0", "--interval=100",
                "--trigger-key=/service/main/leader", "--trigger-value=pg1", "--dcs-type=etcd", $"--dcs-endpoints={member.ClientUrl}",
            ],
            () => Task.FromResult(true));

        foreach (var (primary, isHere) in ((string, bool)[])[("pg1", true), ("pg2", false), ("pg1", true)])
        {
            await ClusterTests.PutAsync(member, "service/main/leader", primary, ("ttl", "30"));
            await manager.UntilAsync(
                async () => isHere == (await Published.RunAsync("ip", ["-n", machine, "address"])).Output.Contains($"{address}/", StringComparison.Ordinal),
                TimeSpan.FromSeconds(20),
                $"the address does not follow {primary}");
        }
    }

    /// <summary>Matches the IDs of members, and ports.</summary>
    [GeneratedRegex(@"\b[0-9a-f]{12,16}\b|(?<=127\.0\.0\.1:)\d+")]
    private static partial Regex Changing();
}
