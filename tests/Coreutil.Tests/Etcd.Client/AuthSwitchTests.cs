using Coreutil.Etcd.Client.Grpc;
using Coreutil.Etcd.Rpc;
using Google.Protobuf;

namespace Coreutil.Tests.Etcd.Client;

public sealed class AuthSwitchTests
{
    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData(RpcCode.Unimplemented, RpcCode.Unavailable)]
    [InlineData(RpcCode.Unavailable, RpcCode.FailedPrecondition)]
    public async Task An_outage_is_not_taken_for_a_store_without_authentication(RpcCode ofStatus, RpcCode ofLogin)
    {
        await using var member = await ScriptedRpc.StartAsync(
            (method, _) => throw new RpcException(new(method == "AuthStatus" ? ofStatus : ofLogin, "no")));
        using var client = member.Connect(new SteppedTime());

        await Assert.ThrowsAsync<RpcException>(() => AuthSwitch.IsOnAsync(client, Cancel).Soon());
    }

    [Fact]
    public async Task A_role_root_that_exists_is_only_granted()
    {
        var calls = new List<string>();
        await using var member = await ScriptedRpc.StartAsync(Answer);
        using var client = member.Connect(new SteppedTime());

        await AuthSwitch.EnableAsync(client, Cancel).Soon();

        Assert.Equal(["AuthEnable", "RoleList", "UserGrantRole", "AuthEnable"], calls);

        IEnumerable<IMessage> Answer(string method, byte[] request)
        {
            calls.Add(method);
            return calls.Count == 1
                ? throw new RpcException(new(RpcCode.FailedPrecondition, "root user does not have root role"))
                : [new AuthRoleListResponse { Roles = { "root" } }];
        }
    }
}
