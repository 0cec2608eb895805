using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>Serves the files of the web page. They contain no data of the cluster, so they need no etcd.</summary>
internal static class WebPage
{
    private const string Policy =
        "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src data:; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; " +
        "require-trusted-types-for 'script'";

    /// <summary>Returns false if the request is not for the page. Only a browser gets the page at <c>/</c>. Other clients get upstream fleet's answer.</summary>
    public static async Task<bool> TryAnswerAsync(HttpContext http)
    {
        var request = http.Request;
        var (file, type) = request.Path.Value switch
        {
            "/" when BrowserRequests.IsBrowser(request) && request.Headers.Accept.ToString().Contains("text/html", StringComparison.Ordinal) => ("index.html", "text/html"),
            "/x-page.css" => ("page.css", "text/css"),
            "/x-page.js" => ("page.js", "text/javascript"),
            { } path when path.StartsWith("/x-page/", StringComparison.Ordinal) => (path[1..], "text/javascript"),
            _ => (null, null),
        };
        if (file is null || request.Method != "GET")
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
}
