using System.Security.Cryptography;
using System.Text;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleetctl.Dashboard;

/// <summary>
/// Admits one browser. The link has a token that works once, because a terminal puts a link on a command line, which all users can read.
/// The browser gets a secret path and a cookie for it, and needs both. A browser sends a cookie to all ports of a host, so only the path
/// keeps it from other local servers. The cookie makes the address useless for those who see it on the screen.
/// </summary>
internal sealed class BrowserPass
{
    private const string CookieName = "fleet-dashboard";
    private const string TokenName = "token";

    private readonly string _token = MakeSecret();
    private readonly string _path = $"/{MakeSecret()}";
    private readonly string _cookie = MakeSecret();
    private bool _isUsed;

    /// <summary>The path and the query of the link.</summary>
    public string Link => $"/?{TokenName}={_token}";

    /// <summary>Returns true for the first request with the token, and sends its browser to the page.</summary>
    public bool TryRedeem(HttpContext http)
    {
        if (!IsSame(http.Request.Query[TokenName], _token) || Interlocked.Exchange(ref _isUsed, true))
        {
            return false;
        }

        // With Strict, the browser would withhold the cookie after this redirect if the link was in a file.
        http.Response.Cookies.Append(CookieName, _cookie, new() { Path = _path, HttpOnly = true, SameSite = SameSiteMode.Lax });
        http.Response.Redirect($"{_path}/");
        return true;
    }

    /// <summary>Returns the path below the secret one, or null if the request is not from the admitted browser's page.</summary>
    public string? Admit(HttpRequest request)
    {
        string path = request.Path.Value ?? "";
        bool hasPath = path.Length > _path.Length && IsSame(path[.._path.Length], _path);
        bool isOwnPage = request.Headers.Origin.Count == 0 || request.Headers.Origin == $"http://{request.Host}";
        return hasPath && isOwnPage && IsSame(request.Cookies[CookieName], _cookie) ? path[_path.Length..] : null;
    }

    private static string MakeSecret() => RandomNumberGenerator.GetHexString(32, lowercase: true);

    private static bool IsSame(string? given, string secret) =>
        CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(given ?? ""), Encoding.UTF8.GetBytes(secret));
}
