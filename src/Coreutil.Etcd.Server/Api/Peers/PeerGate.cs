using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Peers;
using Coreutil.Etcd.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.Peers;

/// <summary>Sends each request of the peer port where the present rights of its key allow it to go.</summary>
internal sealed class PeerGate(IPeerRules rules, RequestDelegate peers, RequestDelegate clients)
{
    public Task HandleAsync(HttpContext context)
    {
        // Only a peer URL that the administrator has opened without certificates has no key.
        if (context.Features.Get<ShownKey>() is not { } key)
        {
            return peers(context);
        }

        switch (rules.RightsOf(key))
        {
            case PeerRights.Full:
                return peers(context);
            case PeerRights.Worker worker:
                WorkerCall.Mark(context, worker.Id, rules);
                return clients(context);
            case PeerRights.Removed:
                return RefuseAsync(context, StatusCodes.Status410Gone, "this machine has been removed from the cluster");
            default:
                return RefuseAsync(context, StatusCodes.Status403Forbidden, "this key belongs to no machine of the cluster");
        }
    }

    private static Task RefuseAsync(HttpContext context, int status, string reason)
    {
        // A member believes the news of its removal only if this header shows that it comes from coreutil's etcd.
        context.Response.Headers[PeerHeaders.Wire] = PeerHeaders.WireText;
        context.Response.Headers.Connection = "close";
        return Reply.RefuseAsync(context, status, reason);
    }
}
