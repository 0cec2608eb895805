using System.Text;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Membership;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.Admin;

/// <summary>/v2/apis/v3: tells whether the v3 API is on, and lets root switch it on.</summary>
internal sealed class V3SwitchHandler(V3Switch v3, AccessCheck access)
{
    public Task HandleAsync(HttpContext context) =>
        Reply.ByMethodAsync(context, ("GET", () => SendAsync(context)), ("PUT", () => EnableAsync(context)));

    private async Task EnableAsync(HttpContext context)
    {
        if (!await Administration.MayAsync(context, access))
        {
            return;
        }

        if (await v3.TryAsync(context.RequestAborted) is { } obstacle)
        {
            await Reply.MessageAsync(context, StatusCodes.Status409Conflict, $"cannot switch the v3 API on, because {obstacle}");
            return;
        }

        await SendAsync(context);
    }

    private Task SendAsync(HttpContext context) => Reply.WriteAsync(
        context, StatusCodes.Status200OK, Reply.Json, Encoding.UTF8.GetBytes(v3.IsOn ? "{\"enabled\":true}\n" : "{\"enabled\":false}\n"));
}
