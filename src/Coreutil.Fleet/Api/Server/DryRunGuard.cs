using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Fleet.Api.Server;

/// <summary>
/// Keeps a request for a dry run from changing anything, on all routes of coreutil. Handlers ignore what they do not know, so such a
/// request reaches one only in the form that it reads: with <c>isDryRun</c> in the body, on a route that has a dry run.
/// </summary>
internal static partial class DryRunGuard
{
    private const string Field = "isDryRun";
    private const string NoDryRun = "this route has no dry run";
    private const string OnlyInBody = $"a dry run is asked for with \"{Field}\": true at the top of the body, and in no other way";

    /// <summary>Returns null if the request may go on. Its body may have been replaced then.</summary>
    public static async Task<Refusal?> CheckAsync(HttpContext http)
    {
        var request = http.Request;
        if (!MayChange(request, out string[] route) || FleetApiServer.IsReadOnlyListener(http))
        {
            return null;
        }

        bool hasDryRun = request.Method == "POST"
            && route is ["x-operations" or "x-deployments" or "x-secrets"] or ["x-deployments", "rollback"] or ["x-data", "runs"];
        var refusal = Refusal.BadRequest(hasDryRun ? OnlyInBody : NoDryRun);
        if (request.Query.Concat(request.Headers).Any(pair => IsName(pair.Key) && !pair.Value.All(IsNo)))
        {
            return refusal;
        }

        // The body of an upload is a user's file.
        if ((request.Method, route) is ("PUT", ["x-files", _]))
        {
            return null;
        }

        var (body, unreadable) = await RequestJson.ReadBytesAsync(http);
        var passed = body is null ? null : Pass(body, hasDryRun);
        request.Body = new MemoryStream(passed ?? []);
        return passed is null ? unreadable ?? refusal : null;
    }

    private static bool MayChange(HttpRequest request, out string[] route)
    {
        route = FleetApi.ResourceOf(request.Path.Value ?? "") ?? [];
        return request.Method is not ("GET" or "HEAD") && route is [['x', '-', ..] and not "x-admission", ..];
    }

    /// <summary>Returns the body for the handler, or null if that would not read it as the dry run that it asks for.</summary>
    private static byte[]? Pass(byte[] body, bool hasDryRun)
    {
        using var document = TryParse(body);
        if (document is null)
        {
            // A form, broken JSON or UTF-16.
            string text = Encoding.UTF8.GetString(body).Replace("\0", "", StringComparison.Ordinal);
            return Mention().IsMatch(text) ? null : body;
        }

        var root = document.RootElement;
        JsonProperty[] asking = [.. FindAsking(root)];
        if (asking.Length == 0)
        {
            return body;
        }

        bool isPlain = root.ValueKind == JsonValueKind.Object
            && root.EnumerateObject().Count(member => IsName(member.Name) && member.Value.ValueKind == JsonValueKind.True) == asking.Length;
        return hasDryRun && isPlain ? AsDryRun(root) : null;
    }

    private static JsonDocument? TryParse(byte[] body)
    {
        try
        {
            return JsonDocument.Parse(body);
        }
        catch (JsonException)
        {
            return null;
        }
    }

    /// <summary>The members of <c>values</c> are the names of secrets, which their user chooses.</summary>
    private static IEnumerable<JsonProperty> FindAsking(JsonElement element) => element.ValueKind switch
    {
        JsonValueKind.Array => element.EnumerateArray().SelectMany(FindAsking),
        JsonValueKind.Object => element.EnumerateObject().Where(member => member.Name != "values")
            .SelectMany(member => Asks(member) ? [member] : FindAsking(member.Value)),
        _ => [],
    };

    private static bool Asks(JsonProperty member) =>
        IsName(member.Name) && member.Value.ValueKind != JsonValueKind.Null && !IsNo(member.Value.ToString());

    private static byte[] AsDryRun(JsonElement root)
    {
        var members = new JsonObject();
        foreach (var member in root.EnumerateObject())
        {
            members[member.Name] = JsonNode.Parse(member.Value.GetRawText());
        }

        members[Field] = true;
        return Encoding.UTF8.GetBytes(members.ToJsonString());
    }

    private static bool IsName(string name) => Mention().IsMatch(name);

    private static bool IsNo(string? value) => value?.ToLowerInvariant() is "false" or "0" or "no" or "off" or "none" or "[]";

    [GeneratedRegex(@"dry[-_. ]?run", RegexOptions.IgnoreCase)]
    private static partial Regex Mention();
}
