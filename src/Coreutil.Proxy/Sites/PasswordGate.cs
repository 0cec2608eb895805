using System.Buffers.Text;
using System.Text;
using Coreutil.Core.Tasks;
using Coreutil.Http;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Proxy.Sites;

/// <summary>Basic authentication (RFC 7617) for all routes of an ingress.</summary>
internal sealed class PasswordGate(TimeProvider time)
{
    private const string Scheme = "Basic ";
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(30);
    private readonly Passwords _hashes = new(time);

    /// <summary>Returns the refusal, or null if each list accepts the request. The program then does not get the password.</summary>
    public async ValueTask<(int Status, string Text)?> JudgeAsync(HttpContext http, UserList[] lists, string source)
    {
        if (Array.Exists(lists, users => users.IsEmpty))
        {
            return (StatusCodes.Status503ServiceUnavailable, "This address is closed, because it has no valid password.\n");
        }

        try
        {
            if (await AcceptsAsync(http, lists, source))
            {
                http.Request.Headers.Authorization = default;
                http.Response.OnStarting(KeepFromSharedCaches, http.Response);
                return null;
            }
        }
        catch (OperationCanceledException)
        {
            return (StatusCodes.Status429TooManyRequests, "Too many login attempts. Try again later.\n");
        }

        http.Response.Headers.WWWAuthenticate = "Basic realm=\"restricted\", charset=\"UTF-8\"";
        return (StatusCodes.Status401Unauthorized, "This address needs a password.\n");
    }

    /// <summary>The program sees no login, so it may call its response public.</summary>
    private static Task KeepFromSharedCaches(object response)
    {
        CacheHeaders.MakePrivate(((HttpResponse)response).Headers);
        return Task.CompletedTask;
    }

    private static string[] ReadLogin(HttpRequest request)
    {
        if (request.Headers.Authorization is not [{ } header] || !header.StartsWith(Scheme, StringComparison.OrdinalIgnoreCase))
        {
            return [];
        }

        string encoded = header[Scheme.Length..];
        return Base64.IsValid(encoded) ? Encoding.UTF8.GetString(Convert.FromBase64String(encoded)).Split(':', 2) : [];
    }

    private async ValueTask<bool> AcceptsAsync(HttpContext http, UserList[] lists, string source)
    {
        if (ReadLogin(http.Request) is not [var user, var password])
        {
            return false;
        }

        using var deadline = new Deadline(_timeout, time, http.RequestAborted);
        foreach (var users in lists)
        {
            if (!await users.AcceptsAsync(user, password, source, _hashes, deadline.Token))
            {
                return false;
            }
        }

        return true;
    }
}
