using System.Collections.Concurrent;
using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using System.Web;

namespace Coreutil.FunctionalTests.Ssm;

/// <summary>
/// The failures of SSM that moto does not have, and the services that give credentials, after AWS's references of these APIs. The
/// parameters /app/0 to /app/2 come on one page each, after an empty page. The ID of a key tells where it comes from.
/// </summary>
internal sealed class FakeAws : IAsyncDisposable
{
    private readonly HttpListener _listener = new();
    private readonly Task _serving;
    private int _issued;

    public FakeAws()
    {
        _listener.Prefixes.Add($"{Url}/");
        _listener.Start();
        _serving = ServeAsync();
    }

    public string Url { get; } = $"http://127.0.0.1:{FreePorts.Next()}";

    /// <summary>Gets the operation, the page and the ID of the key. Returns the type of an error, or null.</summary>
    public Func<string, int, string, string?> Refuse { get; set; } = (_, _, _) => null;

    /// <summary>Replaces each answer of SSM.</summary>
    public (int Status, string Body)? FixedAnswer { get; set; }

    public bool HasSessions { get; set; } = true;

    /// <summary>The ID of the key of each request to SSM.</summary>
    public ConcurrentQueue<string> Callers { get; } = new();

    public async ValueTask DisposeAsync()
    {
        _listener.Close();
        await _serving.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private static string Parameter(string name) => $"{{'Name':'{name}','Type':'SecureString','Value':'secret{name}'}}";

    private static (int, string) AssumeRole(string form, string signer)
    {
        var fields = HttpUtility.ParseQueryString(form);
        string action = fields["Action"]!;
        string role = fields["RoleArn"]!.Split('/')[^1];
        if (role == "forbidden")
        {
            return (403, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>not authorized</Message></Error></ErrorResponse>");
        }

        string id = $"{role}{fields["ExternalId"]}-by-{signer}{fields["WebIdentityToken"]}";
        string keys = $"<AccessKeyId>{id}</AccessKeyId><SecretAccessKey>secret-key</SecretAccessKey>"
            + $"<SessionToken>secret-token</SessionToken><Expiration>{DateTimeOffset.UtcNow.AddHours(1):s}Z</Expiration>";
        return (200, $"<{action}Response><{action}Result><Credentials>{keys}</Credentials></{action}Result></{action}Response>");
    }

    private async Task ServeAsync()
    {
        while (true)
        {
            var context = await _listener.GetContextAsync();
            using var reader = new StreamReader(context.Request.InputStream);
            var (status, body) = Answer(context.Request, await reader.ReadToEndAsync());
            context.Response.StatusCode = status;
            context.Response.Close(Encoding.UTF8.GetBytes(body.Replace('\'', '"')), willBlock: false);
        }
    }

    private (int, string) Answer(HttpListenerRequest request, string body)
    {
        string signer = Regex.Match(request.Headers["Authorization"] ?? "", "Credential=([^/]+)/[0-9]+/eu-west-1/").Groups[1].Value;
        if (request.Url!.AbsolutePath != "/")
        {
            return GiveCredentials(request);
        }

        return request.Headers["X-Amz-Target"] is null ? AssumeRole(body, signer) : Call(request, JsonNode.Parse(body)!, signer);
    }

    private (int, string) Call(HttpListenerRequest request, JsonNode input, string signer)
    {
        string operation = request.Headers["X-Amz-Target"]!.Split('.')[1];
        int page = ((string?)input["NextToken"])?.Length ?? 0;
        Callers.Enqueue(signer);
        if (Refuse(operation, page, signer) is { } error)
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
        return FixedAnswer ?? (200, $"{{'Parameters':[{(page == 0 ? "" : Parameter($"/app/{page - 1}"))}]{next}}}");
    }

    private (int, string) GiveCredentials(HttpListenerRequest request)
    {
        const string Roles = "/latest/meta-data/iam/security-credentials/";
        bool isAllowed = !HasSessions || request.Headers["X-aws-ec2-metadata-token"] == "session";
        long expiry = DateTimeOffset.UtcNow.AddHours(1).ToUnixTimeMilliseconds();
        return request.Url!.AbsolutePath switch
        {
            "/latest/api/token" => HasSessions ? (200, "session") : (404, ""),
            "/latest/meta-data/iam/info" when isAllowed => (200, "{'Code':'Success'}"),
            Roles when isAllowed => (200, "web"),
            $"{Roles}web" when isAllowed => (200, Issue("instance")),
            "/task" => (200, Issue("task")),
            "/federation/credentials" when request.Headers["x-amz-sso_bearer_token"] == "signed-on" => (200,
                $"{{'roleCredentials':{{'accessKeyId':'sso','secretAccessKey':'secret-key','sessionToken':'t','expiration':{expiry}}}}}"),
            _ => (401, ""),
        };
    }

    private string Issue(string kind) =>
        $"{{'Code':'Success','AccessKeyId':'{kind}{++_issued}','SecretAccessKey':'secret-key','Token':'secret-token',"
        + $"'Expiration':'{DateTimeOffset.UtcNow.AddHours(1):s}Z'}}";
}
