using System.Globalization;
using System.Security.Cryptography;
using Coreutil.Core.Go;
using Coreutil.Etcd.Server.Auth;
using Coreutil.Etcd.Server.Http;
using Coreutil.Etcd.Server.Keyspace;
using Coreutil.Etcd.Server.V2;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Etcd.Server.Api.V2;

/// <summary>
/// The discovery service. It gives each future cluster a token, and the members find each other under this token. The records are ordinary keys below
/// <c>/_etcd/registry</c>. The answers are those of /v2/keys and show the full keys (etcd.md §5).
/// </summary>
/// <param name="prefix">The path of the service. Empty for the root.</param>
internal sealed class DiscoveryHandler(ReplicatedStore store, AccessCheck access, ProtectedKeys protectedKeys, KeysHandler keys, Uri? baseUrl, string prefix)
{
    private const string Registry = "/_etcd/registry/";
    private const int DefaultSize = 3;
    private const int TokenBytes = 16;

    public async Task HandleAsync(HttpContext context, string path, ReadOnlyMemory<byte> query)
    {
        string[] parts = path.Trim('/').Split('/');
        switch (parts)
        {
            case [""]:
                await Reply.TextAsync(context, StatusCodes.Status200OK, "a discovery service of etcd clusters: /new?size=N gives a token\n");
                break;
            case ["new"]:
                await NewAsync(context, query);
                break;
            case ["health"]:
                await Reply.TextAsync(context, StatusCodes.Status200OK, "OK");
                break;
            case ["robots.txt"]:
                await Reply.TextAsync(context, StatusCodes.Status200OK, "User-agent: *\nDisallow: /\n");
                break;
            case [var token, .. var rest] when IsToken(token) && Allows(rest, context.Request.Method):
                await keys.HandleAsync(context, Registry + string.Join('/', parts), query);
                break;
            default:
                await Reply.NotFoundAsync(context);
                break;
        }
    }

    /// <summary>
    /// Clients may read, write and remove the record of a member. They may only read the token itself and the size, because a write could give the token a TTL
    /// and so remove it.
    /// </summary>
    private static bool Allows(string[] rest, string method) => rest switch
    {
        [] => method is "GET",
        ["_config", "size"] => method is "GET",
        [var machine] => machine != "_config" && method is "GET" or "PUT" or "DELETE",
        _ => false,
    };

    private static bool IsToken(string text) => text.Length == 2 * TokenBytes && text.All(char.IsAsciiHexDigitLower);

    private async Task NewAsync(HttpContext context, ReadOnlyMemory<byte> query)
    {
        string asked = FormValues.Parse([], query.Span)["size"] ?? "";
        if (asked.Length > 0 && !int.TryParse(asked, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out _))
        {
            await Reply.RefuseAsync(context, StatusCodes.Status400BadRequest, $"strconv.ParseInt: parsing {GoQuote.Quote(asked)}: invalid syntax");
            return;
        }

        int size = asked.Length == 0 ? DefaultSize : int.Parse(asked, CultureInfo.InvariantCulture);
        if (size < 1)
        {
            await Reply.RefuseAsync(context, StatusCodes.Status400BadRequest, $"a cluster has at least 1 member, not {size}");
            return;
        }

        string token = Convert.ToHexStringLower(RandomNumberGenerator.GetBytes(TokenBytes));
        string key = $"{Registry}{token}/_config/size";
        var caller = Caller.Of(context);
        if (!await access.MayUseKeyAsync(caller, key, isRecursive: false, isWrite: true))
        {
            await Reply.UnauthorizedAsync(context);
            return;
        }

        var command = new StoreCommand(StoreAction.Create, key, store.Loop.Time.GetUtcNow())
        {
            Value = size.ToString(CultureInfo.InvariantCulture),
        };
        if (await protectedKeys.RefuseAsync(caller, command) is { } isProtected)
        {
            await Reply.ErrorAsync(context, isProtected);
            return;
        }

        var result = await store.ProposeAsync(command, context.RequestAborted);
        await (result.Outcome.Refusal is not { } refusal ? Reply.TextAsync(context, StatusCodes.Status200OK, $"{BaseOf(context.Request)}/{token}")
            : store.Quota.Alarm is null ? Reply.RefuseAsync(context, StatusCodes.Status400BadRequest, "Unable to generate token")
            : Reply.RefuseAsync(context, StatusCodes.Status507InsufficientStorage, refusal.Cause));
    }

    /// <summary>The URL that the client used, unless one is configured. The machines of the new cluster will use the same URL.</summary>
    private string BaseOf(HttpRequest request) => baseUrl is { } configured
        ? configured.OriginalString.TrimEnd('/')
        : $"{request.Scheme}://{request.Host}{prefix}";
}
