using System.Collections.Concurrent;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Confd.Backends;

/// <summary>
/// The failures of SSM that moto does not have, and the services that give credentials, after AWS's references of these APIs. The
/// parameters /app/0 to /app/2 come on one page each, after an empty page.
/// </summary>
internal sealed class FakeAws
{
    private int _issued;

    /// <summary>Gets the operation, the page and the ID of the key. Returns the type of an error, or null.</summary>
    public Func<string, int, string, string?> Refuse { get; set; } = (_, _, _) => null;

    public bool NeedsSession { get; init; } = true;

    public TimeSpan Lifetime { get; init; } = TimeSpan.FromHours(1);

    /// <summary>The ID of the key of each request to SSM.</summary>
    public ConcurrentQueue<string> Callers { get; } = new();

    public async Task AnswerAsync(HttpContext context)
    {
        var (status, body) = context.Request.Path == "/"
            ? Call(context.Request, (await JsonNode.ParseAsync(context.Request.Body))!)
            : GiveCredentials(context.Request);
        context.Response.StatusCode = status;
        await context.Response.WriteAsync(body.Replace('\'', '"'));
    }

    private static string Parameter(string name) => $"{{'Name':'{name}','Type':'SecureString','Value':'secret{name}'}}";

    private (int, string) Call(HttpRequest request, JsonNode input)
    {
        string operation = request.Headers["X-Amz-Target"].ToString().Split('.')[1];
        string key = Regex.Match(request.Headers.Authorization.ToString(), "Credential=([^/]+)").Groups[1].Value;
        int page = ((string?)input["NextToken"])?.Length ?? 0;
        Callers.Enqueue(key);
        if (Refuse(operation, page, key) is { } error)
        {
            string message = $"no for {request.Headers["X-Amz-Security-Token"]}";
            return (error == "InternalServerError" ? 500 : 400, $"{{'__type':'com.amazon#{error}','message':'{message}'}}");
        }

        if (operation == "GetParameter")
        {
            bool exists = (string?)input["Name"] == "/one";
            return exists ? (200, $"{{'Parameter':{Parameter("/one")}}}") : (400, "{'__type':'ParameterNotFound'}");
        }

        string next = page < 3 ? $",'NextToken':'{new string('n', page + 1)}'" : "";
        return (200, $"{{'Parameters':[{(page == 0 ? "" : Parameter($"/app/{page - 1}"))}]{next}}}");
    }

    private (int, string) GiveCredentials(HttpRequest request)
    {
        const string Roles = "/latest/meta-data/iam/security-credentials/";
        bool isAllowed = !NeedsSession || request.Headers["X-aws-ec2-metadata-token"] == "session";
        return request.Path.Value switch
        {
            "/latest/api/token" when NeedsSession && request.Method == "PUT" => (200, "session"),
            Roles when isAllowed => (200, "web\n"),
            $"{Roles}web" when isAllowed => (200, Issue("instance")),
            "/task" => (200, Issue("task")),
            _ => (401, ""),
        };
    }

    private string Issue(string kind) =>
        $"{{'AccessKeyId':'{kind}{Interlocked.Increment(ref _issued)}','SecretAccessKey':'secret-key','Token':'secret-token',"
        + $"'Expiration':'{DateTimeOffset.UtcNow + Lifetime:s}Z'}}";
}
