using Coreutil.Etcd.Rpc;
using Coreutil.Etcd.Server.V3;

namespace Coreutil.Etcd.Server.Api.V3;

/// <summary>Runs a change of users or roles for root, on their newest state.</summary>
internal sealed class AuthChanges(V3Member member)
{
    public static void CheckName(string name, RpcError ifEmpty) => RpcException.ThrowIfRefused(name.Length == 0 ? ifEmpty : null);

    /// <param name="tryChange">Returns false if somebody else has changed its record meanwhile. It is then called again.</param>
    public async Task<EmptyResponse> RunAsync(RpcCall call, Func<Task<bool>> tryChange)
    {
        await member.ReadAsync(call);
        try
        {
            do
            {
                member.RightsOf(call).DemandAdministration();
            }
            while (!await tryChange());
            return member.Done();
        }
        catch (TimeoutException)
        {
            throw new RpcException(member.Local.Store.Quota.Alarm is null ? V3Errors.TimedOut : V3Errors.NoSpace);
        }
    }
}
