using System.Text.Json;
using Coreutil.Core.Net;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Dashboard;
using Coreutil.Fleetctl.Ssh;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleetctl.Dashboard;

/// <summary>Serves the page to the admitted browser, and passes the page's requests to fleetd. It passes none of their headers.</summary>
internal sealed class DashboardHandler(FleetApiClient api, BrowserPass pass)
{
    private const string PlainText = "text/plain; charset=utf-8";

    private const string NotAdmitted =
        "The link of 'fleetctl dashboard' works once, and admits one browser. End that command with Ctrl-C, and run it again.\n";

    public async Task AnswerAsync(HttpContext http)
    {
        // The page has links to the cluster's sites, which must not learn its path. With no-referrer, its own Origin could be null.
        http.Response.Headers["Referrer-Policy"] = "same-origin";
        http.Response.Headers.XContentTypeOptions = "nosniff";
        http.Response.Headers.CacheControl = "no-store";
        http.Response.ContentType = PlainText;
        if (http.Request.Host.Host is not ("127.0.0.1" or "localhost"))
        {
            await RefuseAsync(http, StatusCodes.Status403Forbidden, "the dashboard answers only as 127.0.0.1 and localhost");
            return;
        }

        if (pass.TryRedeem(http))
        {
            return;
        }

        if (pass.Admit(http.Request) is not { } path)
        {
            http.Response.StatusCode = StatusCodes.Status403Forbidden;
            await http.Response.WriteAsync(NotAdmitted, http.RequestAborted);
            return;
        }

        // fleetd gives the page only to a client that asks for HTML. Here nothing else has that path.
        (http.Request.Path, http.Request.Headers.Accept) = (new(path), "text/html");
        if (!await WebPage.TryAnswerAsync(http))
        {
            await AnswerApiAsync(http, path);
        }
    }

    private static Task RefuseAsync(HttpContext http, int status, string reason)
    {
        http.Response.StatusCode = status;
        return http.Response.Body.WriteAsync(FleetJson.Error(status, reason), http.RequestAborted).AsTask();
    }

    /// <summary>Returns the body for fleetd, or null if the page may not send it. It is written anew, so both read it alike.</summary>
    private static async Task<HttpContent?> ReadOperationAsync(HttpContext http)
    {
        var type = OperationsApiJson.Default.OperationRequest;
        try
        {
            var request = await JsonSerializer.DeserializeAsync(http.Request.Body, type, http.RequestAborted);
            return request is not null && PageRoutes.MayBegin(request.Kind) ? JsonContent.Create(request, type) : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private async Task AnswerApiAsync(HttpContext http, string path)
    {
        if (path.Split('/') is not ["", "fleet", "v1", .. var resource] || !PageRoutes.Has(http.Request.Method, resource))
        {
            await RefuseAsync(http, StatusCodes.Status403Forbidden, PageRoutes.Rights);
            return;
        }

        bool isOperation = resource is ["x-operations"];
        using var body = isOperation ? await ReadOperationAsync(http) : null;
        if (isOperation && body is null)
        {
            await RefuseAsync(http, StatusCodes.Status403Forbidden, PageRoutes.Rights);
            return;
        }

        try
        {
            await PassAsync(http, string.Join('/', resource.Select(Uri.EscapeDataString)) + http.Request.QueryString, body);
        }
        catch (FleetApiException failure)
        {
            string reason = SshException.FindIn(failure)?.Message ?? failure.Message;
            await RefuseAsync(http, StatusCodes.Status502BadGateway, $"{reason} {failure.Advice}".TrimEnd());
        }
    }

    /// <summary>Each answer stays plain text, so that no machine can make the browser run a script.</summary>
    private async Task PassAsync(HttpContext http, string target, HttpContent? body)
    {
        using var reply = await api.PassAsync(new(http.Request.Method), target, body, http.RequestAborted);
        http.Response.StatusCode = (int)reply.StatusCode;
        await using var content = await reply.Content.ReadAsStreamAsync(http.RequestAborted);
        await FlushedCopy.RunAsync(content, http.Response.Body, http.RequestAborted);
    }
}
