using Coreutil.Cluster.Access;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Rpc;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Etcd.Server.V3;

public sealed class SwitchTests : MemberWithV3
{
    [Theory]
    [InlineData("object", """{"PublicIP":"10.0.0.2","x-instance":"1","x-revision":3}""", "the fleetd of machine m2 at 10.0.0.2 is too old")]
    [InlineData("object", """{"PublicIP":"10.0.0.2","x-instance":"1"}""", "the fleetd of machine m2 at 10.0.0.2 is too old")]
    [InlineData("x-lost", "{}", "the release of the lost machine m2 is unknown")]
    public async Task The_switch_names_the_machine_that_it_would_break(string name, string value, string reason)
    {
        await Member.StartAsync(Member.Config with { FindV3Obstacle = V3Obstacles.Find });
        await Member.SetAsync("/own/prefix/machines/upstream/object", """{"PublicIP":"10.0.0.1"}""");
        await Member.SetAsync($"/own/prefix/machines/m2/{name}", value);

        var refused = await Assert.ThrowsAsync<EtcdApiException>(() => Member.Members.EnableV3Async(Cancel));

        Assert.Contains(reason, refused.Message, StringComparison.Ordinal);
        Assert.Equal(RpcCode.Unimplemented, (await RefusalOfAsync(Client.GetAsync("/a"))).Code);

        await Member.SetAsync("/own/prefix/machines/m2/object", """{"x-instance":"1","x-revision":4}""");
        await Member.Members.EnableV3Async(Cancel);
        Assert.Null(await Client.GetAsync("/a"));
    }

    [Theory]
    [InlineData(ApiVersion.Auto)]
    [InlineData(ApiVersion.V2)]
    [InlineData(ApiVersion.V3)]
    public async Task Fleet_finds_one_registry_in_shared_keys(ApiVersion wanted)
    {
        await StartAsync();
        var paths = new RegistryKeys("/fleet");
        await Member.SetAsync(paths.EngineVersion, "1");
        using var http = new EtcdHttpClient(new() { Endpoints = [Member.Url], EndpointTimeout = Eventually.Timeout });

        var found = await new RegistryHome(http, paths, wanted, TimeProvider.System).Keys(isMember: true).GetAsync("/fleet", new(), Cancel);

        Assert.Equal("/fleet/engine", Assert.Single(found.Node.Nodes).Key);
    }
}
