using Coreutil.Core.Tasks;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Uploads;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Serves <c>/x-files/SUM</c>. It has its own rights, and answers other members without etcd.</summary>
/// <param name="own">Null if this machine is no member.</param>
/// <param name="read">Returns the present registry, or null if etcd does not answer.</param>
internal sealed class FilesHandler(IFilesApi cluster, IFileHolder? own, Func<Task<RegistrySnapshot?>> read)
{
    private const string Prefix = "/fleet/v1/x-files/";

    private IFileHolder Own => own ?? throw new UploadException("this machine keeps no files: ask a member");

    public static bool Serves(HttpRequest request) => request.Path.Value?.StartsWith(Prefix, StringComparison.Ordinal) == true;

    public async Task AnswerAsync(HttpContext http)
    {
        if (await TryAnswerAsync(http, http.Request.Path.Value![Prefix.Length..].Split('/')) is not { } refusal)
        {
            return;
        }

        await ApiReply.RefuseAsync(http, refusal.Status, refusal.Message);
        if (refusal.Status == StatusCodes.Status409Conflict)
        {
            // A client that is still sending would see a broken connection in place of the reason.
            await http.Request.Body.CopyToAsync(Stream.Null, http.RequestAborted).EndAsync();
        }
    }

    private async Task<Refusal?> TryAnswerAsync(HttpContext http, string[] words)
    {
        string sum = words[0];
        if ((BrowserRequests.Refuse(http.Request) ?? await WhyForbiddenAsync(http, sum)) is { } reason)
        {
            return new(StatusCodes.Status403Forbidden, reason);
        }

        if (!FileStore.IsSum(sum))
        {
            return Refusal.BadRequest("the name of a file is its SHA-256, as 64 hexadecimal digits in lower case");
        }

        try
        {
            return await RouteAsync(http, sum, words[1..]);
        }
        catch (UploadException failure)
        {
            return new(StatusCodes.Status409Conflict, failure.Message);
        }
    }

    private async Task<Refusal?> RouteAsync(HttpContext http, string sum, string[] action)
    {
        var cancel = http.RequestAborted;
        http.Response.StatusCode = StatusCodes.Status204NoContent;
        switch (http.Request.Method, action)
        {
            case ("HEAD" or "GET", []):
                return await SendAsync(http, sum);
            case ("PUT", []) when http.Request.ContentLength is { } length:
                await cluster.UploadAsync(sum, http.Request.Body, length, cancel);
                return null;
            case ("PUT", []):
                return new(StatusCodes.Status411LengthRequired, "an upload needs a Content-Length");
            case ("POST", ["keep"]):
                await Own.KeepAsync(sum, cancel);
                return null;
            case ("POST", ["replicate"]):
                bool isFound = await cluster.ReplicateAsync(sum, cancel);
                return isFound ? null : new(StatusCodes.Status404NotFound, "no member that answers has the file: upload it");
            default:
                return new(StatusCodes.Status405MethodNotAllowed, "a file has HEAD, GET and PUT, and POST with /keep or /replicate");
        }
    }

    private async Task<Refusal?> SendAsync(HttpContext http, string sum)
    {
        if (await Own.FindLengthAsync(sum, http.RequestAborted) is not { } length)
        {
            return new(StatusCodes.Status404NotFound, "this member lacks the file");
        }

        await using var content = http.Request.Method == "GET" ? await Own.OpenAsync(sum, http.RequestAborted) : Stream.Null;
        http.Response.StatusCode = StatusCodes.Status200OK;
        http.Response.ContentType = "application/octet-stream";
        http.Response.Headers.XContentTypeOptions = "nosniff";
        http.Response.ContentLength = length;
        await content.CopyToAsync(http.Response.Body, http.RequestAborted);
        return null;
    }

    private async Task<string?> WhyForbiddenAsync(HttpContext http, string sum)
    {
        if (FleetApiServer.IsReadOnlyListener(http))
        {
            return "this listener is read-only, and neither gives nor takes files";
        }

        if (http.Features.Get<Host>() is not { IsWorker: true } worker)
        {
            return FleetApiServer.WhyReadOnly(http);
        }

        if (http.Request.Method != "GET")
        {
            // With an external etcd the users of a worker may deploy, so it passes their uploads on.
            bool isAllowed = http.Request.Method == "HEAD" || worker.EtcdCredentials is not null;
            return isAllowed ? null : FleetApiServer.WhyReadOnly(http);
        }

        if (await read() is not { } snapshot)
        {
            return "this member cannot read from etcd which units the worker has";
        }

        return MachineNeeds.FilesOf(worker.Id, snapshot).Contains(sum) ? null : "a worker gets only the files of its own units";
    }
}
