using Coreutil.Cluster.Discovery;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Cluster.Discovery;

public sealed class ClusterJoinTests
{
    private static readonly EtcdConfig _config = new() { Name = "me", InitialAdvertisePeerUrls = [new Uri("http://me:1/"), new Uri("http://me:2")] };

    [Theory]
    [InlineData("", false, "", "me=http://me:1,me=http://me:2", null)]
    [InlineData("a=http://a:1,me=http://me:1", false, "", "a=http://a:1,me=http://me:1", null)]
    [InlineData("a=http://a:1,b=http://b:1", true, "", "a=http://a:1,b=http://b:1", "http://a:1 http://b:1")]
    [InlineData("a=http://a:1", true, "http://p:1", "a=http://a:1", "http://p:1")]
    public async Task A_list_is_the_cluster_of_a_member_and_the_peers_of_a_proxy(string list, bool isProxy, string peers, string cluster, string? proxied)
    {
        var plan = await ResolveAsync(_config with { InitialCluster = list }, new Joining { IsProxy = isProxy, Peers = [.. peers.Split(' ', StringSplitOptions.RemoveEmptyEntries)] });

        Assert.Equal((cluster, proxied), (plan.Config.InitialCluster, plan.ProxyTo is { } urls ? string.Join(' ', urls) : null));
    }

    [Fact]
    public async Task An_invalid_list_is_refused() => Assert.StartsWith(
        "error setting up initial cluster: ", (await Assert.ThrowsAsync<EtcdStartException>(() => ResolveAsync(_config with { InitialCluster = "nonsense" }, new Joining()))).Message, StringComparison.Ordinal);

    // --discovery-fallback: a machine that comes after the cluster is complete becomes a proxy. Without the flag its start fails.
    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_complete_cluster_accepts_a_late_machine_only_as_a_proxy(bool fallsBack)
    {
        await using var service = await LoopbackServer.StartAsync(context => context.Response.WriteAsync(context.Request.Path == "/T/_config/size"
            ? """{"action":"get","node":{"key":"/T/_config/size","value":"1","createdIndex":1,"modifiedIndex":1}}"""
            : """{"action":"get","node":{"key":"/T","dir":true,"nodes":[{"key":"/T/9","value":"a=http://a:1","createdIndex":2,"modifiedIndex":2}]}}"""));
        var joining = new Joining { DiscoveryUrl = $"{service.Url}T", FallsBackToProxy = fallsBack };

        if (fallsBack)
        {
            Assert.Equal(["http://a:1"], (await ResolveAsync(_config, joining)).ProxyTo!.Value);
        }
        else
        {
            Assert.Equal("failed to join discovery cluster (discovery: cluster is full)", (await Assert.ThrowsAsync<EtcdStartException>(() => ResolveAsync(_config, joining))).Message);
        }
    }

    // The IDs of the members are computed from the token. The token distinguishes two clusters with the same addresses.
    [Fact]
    public async Task The_URL_of_the_discovery_service_is_the_token_of_the_cluster()
    {
        await using var service = await ServeDiscoveryAsync(size: 1);

        var plan = await ResolveAsync(_config, new Joining { DiscoveryUrl = $"{service.Url}T" });

        Assert.Equal(("me=http://me:1,me=http://me:2", $"{service.Url}T", null), (plan.Config.InitialCluster, plan.Config.InitialClusterToken, plan.ProxyTo));
    }

    // Each of two members at one address would receive the messages for the other.
    [Fact]
    public async Task Members_with_the_same_URL_at_the_discovery_service_are_refused()
    {
        await using var service = await ServeDiscoveryAsync(size: 2, "a=http://me:2");

        var refused = await Assert.ThrowsAsync<EtcdStartException>(() => ResolveAsync(_config, new Joining { DiscoveryUrl = $"{service.Url}T" }));

        Assert.Equal("discovery cluster a=http://me:2,me=http://me:1,me=http://me:2 has duplicate url", refused.Message);
    }

    /// <summary>Starts a discovery service with the token T. It registers one more member beside those that it has.</summary>
    private static Task<LoopbackServer> ServeDiscoveryAsync(int size, params string[] members)
    {
        var nodes = members.Select((member, number) => Node($"/T/{number}", member, number + 2)).ToList();
        return LoopbackServer.StartAsync(context =>
        {
            string path = context.Request.Path.Value!;
            if (context.Request.Method == "PUT")
            {
                nodes.Add(Node(path, "me=http://me:1,me=http://me:2", 9));
            }

            string node = path switch
            {
                "/T/_config/size" => Node(path, $"{size}", 1),
                "/T" => $"{{\"key\":\"/T\",\"dir\":true,\"nodes\":[{string.Join(',', nodes)}]}}",
                _ => nodes[^1],
            };
            return context.Response.WriteAsync($"{{\"action\":\"get\",\"node\":{node}}}");
        });
    }

    private static string Node(string key, string value, int index) =>
        $"{{\"key\":\"{key}\",\"value\":\"{value}\",\"createdIndex\":{index},\"modifiedIndex\":{index}}}";

    private static Task<JoinPlan> ResolveAsync(EtcdConfig config, Joining joining) =>
        ClusterJoin.ResolveAsync(config, joining, TimeProvider.System, NullLogger.Instance, TestContext.Current.CancellationToken);
}
