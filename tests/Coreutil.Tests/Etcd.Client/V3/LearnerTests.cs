using Coreutil.Etcd.Client;
using Coreutil.Etcd.Client.V3;
using Coreutil.Etcd.Rpc;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcd.Client.V3;

/// <summary>
/// Members of etcd 3 that serve no client. No package offers etcd 3.6, so a mock gives its answers. Their source is
/// api/v3rpc/rpctypes/error.go and server/etcdserver/api/v3rpc/interceptor.go of etcd-io/etcd at v3.6.0.
/// </summary>
public sealed class LearnerTests
{
    private const string Learner = """{"code":9,"message":"etcdserver: rpc not supported for learner"}""";

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(Learner, 1)]
    [InlineData($$"""{"error":{{Learner}}}""", 1)]
    [InlineData("""{"code":9,"message":"etcdserver: not capable"}""", 1)]
    [InlineData("""{"code":9,"message":"etcdserver: user name not found"}""", 0)]
    public async Task Only_a_refusal_that_is_about_the_member_leads_to_the_next_one(string refusal, int chosen)
    {
        await using var refusing = await StartRefusingAsync(refusal);
        await using var next = await LoopbackServer.StartAsync(context => context.Response.WriteAsync("{}"));
        using var http = new EtcdHttpClient(new() { Endpoints = [refusing.Url, next.Url], EndpointTimeout = TimeSpan.Zero });

        var reply = await http.SendAsync(new(HttpMethod.Post, "/v3/kv/txn") { Json = "{}" }, Cancel);

        Assert.Equal((http.Endpoints[chosen], chosen), (reply.Endpoint, http.Choice.Current.Number));
    }

    [Fact]
    public async Task A_learner_as_the_only_endpoint_is_named_and_not_taken_for_a_missing_user()
    {
        await using var learner = await StartRefusingAsync(Learner);
        using var http = new EtcdHttpClient(new() { Endpoints = [learner.Url], EndpointTimeout = TimeSpan.Zero });

        var failure = await Assert.ThrowsAsync<EtcdUnavailableException>(() => new GatewayAuth(new(http)).UserRolesAsync("ann", Cancel));

        Assert.EndsWith("rpc not supported for learner", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Etcdctl_passes_a_real_learner_and_leaves_it_out_of_its_endpoints()
    {
        var (first, second) = (new DebianEtcd(EtcdVersion.V35), new DebianEtcd(EtcdVersion.V35));
        await using var voter = await RealEtcd.StartAsync(first);
        using var http = voter.Connect();
        var request = new MemberAddRequest { PeerURLs = { second.PeerUrl }, IsLearner = true };
        await new Gateway(http).ChangeAsync(new("cluster/member/add", request), Cancel);
        string cluster = $"m={first.PeerUrl},learner={second.PeerUrl}";
        await using var learner = await RealEtcd.StartAsync(
            second with { Flags = ["--name=learner", "--initial-cluster-state=existing", $"--initial-cluster={cluster}"] });

        // The learner answers here only after it has published its client URL.
        using var atLearner = learner.Connect();
        await atLearner.SendAsync(new(HttpMethod.Get, "/version"), Cancel);

        var run = await ProgramRun.OfAsync($"{learner.Etcdctl},{first.Url} --debug set /k v");

        Assert.Equal((0, "v\n"), (run.Code, run.Output));
        Assert.Contains($"got endpoints({first.Url}) after sync\n", run.Error, StringComparison.Ordinal);
    }

    private static Task<LoopbackServer> StartRefusingAsync(string body) => LoopbackServer.StartAsync(context =>
    {
        context.Response.StatusCode = StatusCodes.Status400BadRequest;
        return context.Response.WriteAsync(body);
    });
}
