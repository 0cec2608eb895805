using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Keyspace;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.Admin;

/// <summary>/v2/import: a client announces the keys of another store, which get the higher default quota.</summary>
internal sealed class ImportHandler(ReplicatedStore store, AccessCheck access)
{
    public Task HandleAsync(HttpContext context) => Reply.ByMethodAsync(context, ("PUT", () => BeginAsync(context)));

    private async Task BeginAsync(HttpContext context)
    {
        if (!await access.MayImportAsync(Caller.Of(context)))
        {
            await Reply.UnauthorizedAsync(context);
            return;
        }

        if (await store.BeginImportAsync(context.RequestAborted) is { } refusal)
        {
            await Reply.ErrorAsync(context, refusal);
            return;
        }

        context.Response.StatusCode = StatusCodes.Status204NoContent;
    }
}
