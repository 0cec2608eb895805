using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Dashboard;

/// <summary>Serves the files of the dashboard, for fleetctl and for fleetd's TCP addresses. They contain no data of the cluster.</summary>
public static class WebPage
{
    private const string Policy =
        "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; "
        + "frame-ancestors 'none'; require-trusted-types-for 'script'";

    public static bool IsWanted(HttpRequest request) => FindFile(request) is not null;

    /// <summary>Returns false if the request is for none of the files.</summary>
    public static async Task<bool> TryAnswerAsync(HttpContext http)
    {
        if (FindFile(http.Request) is not var (file, type))
        {
            return false;
        }

        await using var content = typeof(WebPage).Assembly.GetManifestResourceStream($"page/{file}");
        if (content is null)
        {
            return false;
        }

        http.Response.ContentType = $"{type}; charset=utf-8";
        http.Response.ContentLength = content.Length;
        http.Response.Headers.ContentSecurityPolicy = Policy;
        http.Response.Headers.XContentTypeOptions = "nosniff";
        http.Response.Headers.CacheControl = "no-store";
        await content.CopyToAsync(http.Response.Body, http.RequestAborted);
        return true;
    }

    /// <summary>A client that does not ask for HTML gets upstream fleet's answer at <c>/</c>.</summary>
    private static (string File, string Type)? FindFile(HttpRequest request) => request.Path.Value switch
    {
        _ when request.Method != "GET" => null,
        "/" when request.Headers.Accept.ToString().Contains("text/html", StringComparison.Ordinal) => ("index.html", "text/html"),
        "/x-page.css" => ("page.css", "text/css"),
        "/x-page.js" => ("page.js", "text/javascript"),
        { } path when path.StartsWith("/x-page/", StringComparison.Ordinal) => (path[1..], "text/javascript"),
        _ => null,
    };
}
