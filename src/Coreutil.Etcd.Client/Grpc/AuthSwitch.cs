using Coreutil.Etcd.Rpc;

namespace Coreutil.Etcd.Client.Grpc;

/// <summary>Switches authentication on, and tells whether it is.</summary>
public static class AuthSwitch
{
    public const string Root = "root";

    /// <summary>The user root must exist. It gets its role if it lacks it.</summary>
    public static async Task EnableAsync(RpcClient client, CancellationToken cancel)
    {
        try
        {
            await client.CallAsync("Auth/AuthEnable", new EmptyRequest(), cancel);
        }
        catch (RpcException refused) when (refused.Message.EndsWith("does not have root role", StringComparison.Ordinal))
        {
            var known = await client.CallAsync("Auth/RoleList", new EmptyRequest(), AuthRoleListResponse.Parser, cancel);
            if (!known.Roles.Contains(Root))
            {
                await client.CallAsync("Auth/RoleAdd", new AuthNameRequest { Name = Root }, cancel);
            }

            await client.CallAsync("Auth/UserGrantRole", new AuthUserGrantRoleRequest { User = Root, Role = Root }, cancel);
            await client.CallAsync("Auth/AuthEnable", new EmptyRequest(), cancel);
        }
    }

    public static async Task<bool> IsOnAsync(RpcClient client, CancellationToken cancel)
    {
        try
        {
            return (await client.ProbeAsync("Auth/AuthStatus", AuthStatusResponse.Parser, cancel)).Enabled;
        }
        catch (RpcException unknown) when (unknown.Error.Code == RpcCode.Unimplemented)
        {
            return await TakesLoginsAsync(client, cancel);
        }
    }

    /// <summary>etcd 3.4 tells it only by the way in which it refuses a login without a name.</summary>
    private static async Task<bool> TakesLoginsAsync(RpcClient client, CancellationToken cancel)
    {
        try
        {
            await client.CallAsync("Auth/Authenticate", new AuthenticateRequest(), cancel);
            return true;
        }
        catch (RpcException refused) when (refused.Error.Code is RpcCode.FailedPrecondition or RpcCode.InvalidArgument)
        {
            return refused.Error.Code == RpcCode.InvalidArgument;
        }
    }
}
