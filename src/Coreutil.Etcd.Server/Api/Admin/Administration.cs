using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.Admin;

/// <summary>Checks requests that change members, users and roles, on the client port and on the peer port.</summary>
internal static class Administration
{
    private const string NeedsRoot =
        "keys are protected (--protected-keys), so only root may change members, users and roles: use the socket of --root-socket, or the user root if authentication is on";

    private const string NeedsMember = "a worker may not manage members, users and roles, or make a backup: run the command on a member";

    /// <summary>False if the request was refused. The answer has then been sent.</summary>
    public static async Task<bool> MayAsync(HttpContext context, AccessCheck access)
    {
        if (await access.MayAdministerAsync(Caller.Of(context), isWrite: context.Request.Method != "GET"))
        {
            return true;
        }

        var caller = Caller.Of(context);
        string reason = access.LimitsOf(caller)?.RefuseAdministration() ?? (caller.Worker is null ? NeedsRoot : NeedsMember);
        await (access.IsEnabled ? Reply.UnauthorizedAsync(context) : Reply.MessageAsync(context, StatusCodes.Status403Forbidden, reason));
        return false;
    }
}
