using Coreutil.Tests.Etcd.Client;
using Coreutil.Tests.Shared;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Etcdctl;

/// <summary>
/// Some releases of etcd 3 show their members only to users, and their leader only to root. No stable Debian has one, so a mock gives
/// their answers. The source is server/etcdserver/api/v3rpc/maintenance.go and server/etcdserver/server.go of etcd-io/etcd at v3.5.30.
/// </summary>
public sealed class MemberRightsTests
{
    private const string Members = """{"members":[{"ID":"10","name":"one","peerURLs":["http://p:1"],"clientURLs":["http://c:1"]}]}""";
    private const string Denied = """{"code":7,"message":"etcdserver: permission denied"}""";
    private const string NoUser = """{"code":3,"message":"etcdserver: user name is empty"}""";

    [Theory]
    [InlineData(403, Denied)]
    [InlineData(400, NoUser)]
    public async Task The_members_are_listed_without_a_leader_if_etcd_does_not_tell_it(int status, string refusal)
    {
        var text = await RunAsync("member list", "/v3/maintenance/status", status, refusal);
        var json = await RunAsync("-o json member list", "/v3/maintenance/status", status, refusal);

        Assert.Equal((0, "a: name=one peerURLs=http://p:1 clientURLs=http://c:1\n"), (text.Code, text.Output));
        Assert.Matches("^etcdctl: the leader is not shown: etcdserver: .*role root\n$", text.Error);
        Assert.Equal(
            """{"members":[{"id":"a","name":"one","peerURLs":["http://p:1"],"clientURLs":["http://c:1"]}]}""", json.Output.TrimEnd());
    }

    [Fact]
    public async Task Another_failure_to_find_the_leader_fails_the_command()
    {
        var run = await RunAsync("member list", "/v3/maintenance/status", 429, """{"code":8,"message":"etcdserver: too many requests"}""");

        Assert.Equal(new(1, "", "Failed to get leader:  etcdserver: too many requests\n"), run);
    }

    [Fact]
    public async Task Cluster_health_asks_for_a_user_if_the_list_of_members_needs_one()
    {
        var run = await RunAsync("cluster-health", "/v3/cluster/member/list", 400, NoUser);

        Assert.Equal(4, run.Code);
        Assert.EndsWith("lists its members only for a user: give --username\n", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_user_without_a_role_lists_the_members_of_a_real_etcd_and_checks_their_health()
    {
        await using var etcd = await RealEtcd.StartAsync(new DebianEtcd(EtcdVersion.V35));
        foreach (string command in (string[])["user add root:pw", "user add ann:pw", "auth enable"])
        {
            Assert.Equal(0, (await ProgramRun.OfAsync($"{etcd.Etcdctl} {command}")).Code);
        }

        var members = await ProgramRun.OfAsync($"{etcd.Etcdctl} -u ann:pw member list");
        var health = await ProgramRun.OfAsync($"{etcd.Etcdctl} -u ann:pw cluster-health");

        Assert.Equal((0, 0), (members.Code, health.Code));
        Assert.Contains(": name=m peerURLs=", members.Output, StringComparison.Ordinal);
    }

    private static async Task<ProgramRun> RunAsync(string command, string refusedPath, int status, string refusal)
    {
        await using var server = await LoopbackServer.StartAsync(context =>
        {
            bool isRefused = context.Request.Path == refusedPath;
            context.Response.StatusCode = isRefused ? status : StatusCodes.Status200OK;
            return context.Response.WriteAsync(isRefused ? refusal : Members);
        });
        return await ProgramRun.OfAsync(
            $"etcdctl --timeout 1m --total-timeout 1m --no-sync --etcd-api v3 --endpoint {server.Url} {command}");
    }
}
