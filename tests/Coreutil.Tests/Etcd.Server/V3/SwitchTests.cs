using Coreutil.Etcd.Client;
using Coreutil.Etcd.Rpc;
using Coreutil.Fleet.Registry;

namespace Coreutil.Tests.Etcd.Server.V3;

public sealed class SwitchTests : MemberWithV3
{
    [Fact]
    public async Task The_API_answers_only_after_the_switch()
    {
        await Member.StartAsync(Member.Config);
        Assert.Equal(RpcCode.Unimplemented, (await RefusalOfAsync(Client.GetAsync("/a"))).Code);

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
