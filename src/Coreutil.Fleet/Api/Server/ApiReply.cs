using Coreutil.Fleet.Messages;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Writes replies in the format of upstream fleet.</summary>
internal static class ApiReply
{
    public static Task WriteJsonAsync(HttpContext http, int status, byte[] body)
    {
        http.Response.StatusCode = status;
        http.Response.ContentType = "application/json";
        http.Response.ContentLength = body.Length;
        return http.Response.Body.WriteAsync(body, http.RequestAborted).AsTask();
    }

    /// <param name="code">The <see cref="ErrorCode"/>, if the status and the route do not tell it.</param>
    public static Task RefuseAsync(HttpContext http, int status, string message = "", string? code = null) =>
        WriteJsonAsync(http, status, FleetJson.Error(status, message, message.Length == 0 ? null : code ?? CodeOf(http.Request, status)));

    public static Task RefuseAsync(HttpContext http, FleetApiException refused)
    {
        if (refused.IsBusy)
        {
            http.Response.Headers.RetryAfter = "1";
        }

        const int Status = StatusCodes.Status409Conflict;
        return WriteJsonAsync(http, Status, FleetJson.Error(Status, refused.Message, refused.Code, refused.Blocker));
    }

    /// <summary>Success without a body.</summary>
    public static Task WriteStatusAsync(HttpContext http, int status)
    {
        http.Response.StatusCode = status;
        return Task.CompletedTask;
    }

    /// <summary>Answers with 101, and returns the connection.</summary>
    public static Task<Stream> UpgradeAsync(HttpContext http, string protocol)
    {
        http.Response.Headers.Upgrade = protocol;
        return http.Features.GetRequiredFeature<IHttpUpgradeFeature>().UpgradeAsync();
    }

    /// <summary>Reads the requested page. If the token is invalid, it writes the refusal and returns null.</summary>
    public static async Task<PageToken?> ReadPageTokenAsync(HttpContext http, int limit)
    {
        var values = http.Request.Query["nextPageToken"];
        if (values.Count > 1)
        {
            await RefuseAsync(http, StatusCodes.Status400BadRequest, "nextPageToken cannot be provided more than once");
            return null;
        }

        if (string.IsNullOrEmpty(values))
        {
            return PageToken.First(limit);
        }

        var (token, refusal) = PageToken.Parse(values.ToString(), limit);
        if (refusal is null)
        {
            return token;
        }

        await RefuseAsync(http, StatusCodes.Status400BadRequest, refusal);
        return null;
    }

    /// <summary>Returns null for an answer that upstream fleet gives too.</summary>
    private static string? CodeOf(HttpRequest request, int status)
    {
        bool isOwnRoute = FleetApi.ResourceOf(request.Path.Value ?? "") is [['x', '-', ..], ..];
        return status switch
        {
            StatusCodes.Status403Forbidden => ErrorCode.Forbidden,
            StatusCodes.Status413PayloadTooLarge or StatusCodes.Status429TooManyRequests => ErrorCode.TooMany,
            StatusCodes.Status500InternalServerError => ErrorCode.Internal,
            _ when !isOwnRoute => null,
            StatusCodes.Status404NotFound => ErrorCode.NotFound,
            StatusCodes.Status409Conflict => ErrorCode.Conflict,
            > StatusCodes.Status500InternalServerError => ErrorCode.Unavailable,
            _ => ErrorCode.Invalid,
        };
    }
}
