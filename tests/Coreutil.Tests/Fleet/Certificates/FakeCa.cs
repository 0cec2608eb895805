using System.Buffers.Text;
using System.Collections.Concurrent;
using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Certificates;

/// <summary>An ACME server that validates nothing, and fails as a test tells it. The first part of a path names the step.</summary>
internal sealed class FakeCa(TimeProvider time)
{
    /// <summary>The ID of each certificate, which has the key identifier and the serial number of RFC 9773, 4.1.</summary>
    public const string CertificateId = "aYhba4dGQEHhs3uEe6CuLN4ByNQ.AIdlQyE";

    /// <summary>In place of a status: the CA does the work, and then breaks the connection.</summary>
    public const int LostAnswer = 0;

    private readonly Lock _gate = new();
    private readonly ConcurrentDictionary<string, Fault> _faults = new();
    private readonly List<Order> _orders = [];

    public List<(string Step, JsonNode? Payload, DateTimeOffset Time)> Requests { get; } = [];

    public HashSet<string> AccountKeys { get; } = [];

    public TimeSpan IssuingTime { get; set; }

    /// <summary>The CA cannot reach the host, so each challenge becomes invalid.</summary>
    public bool FailsValidation { get; set; }

    public bool DemandsBinding { get; set; }

    /// <summary>Null: the CA has no renewalInfo.</summary>
    public (DateTimeOffset Start, DateTimeOffset End)? Window { get; set; }

    public void Fail(string step, int status, string problem = "serverInternal", int times = int.MaxValue, int? retryAfter = null) =>
        _faults[step] = new(status, problem, times, retryAfter);

    public void Recover() => _faults.Clear();

    public int Count(string step) => Requests.Count(request => request.Step == step);

    public async Task AnswerAsync(HttpContext http)
    {
        var signed = http.Request.Method == "POST" ? await JsonNode.ParseAsync(http.Request.Body) : null;
        http.Response.Headers["Replay-Nonce"] = "nonce";
        string body;
        lock (_gate)
        {
            body = FailOrAnswer(http, Decode(signed?["protected"]), Decode(signed?["payload"]));
        }

        await http.Response.WriteAsync(body);
    }

    private static JsonNode? Decode(JsonNode? part) => $"{part}" == "" ? null : JsonNode.Parse(Base64Url.DecodeFromChars($"{part}"));

    private string FailOrAnswer(HttpContext http, JsonNode? header, JsonNode? payload)
    {
        string[] path = http.Request.Path.Value!.Split('/');
        string step = path[1];
        Requests.Add((step, payload, time.GetUtcNow()));
        if (header?["jwk"] is { } key)
        {
            AccountKeys.Add($"{key}");
        }

        if (_faults.GetValueOrDefault(step) is not { Times: > 0 } fault)
        {
            return Answer(http, step, path[^1], payload);
        }

        _faults[step] = fault with { Times = fault.Times - 1 };
        if (fault.Status == LostAnswer)
        {
            Answer(http, step, path[^1], payload);
            http.Abort();
            return "";
        }

        // A conflict means that an earlier request has begun the work.
        if (fault.Status == StatusCodes.Status409Conflict && step == "challenge")
        {
            Answer(http, step, path[^1], payload);
        }

        http.Response.StatusCode = fault.Status;
        http.Response.Headers.RetryAfter = fault.RetryAfter?.ToString(CultureInfo.InvariantCulture);
        return $$"""{"type":"urn:ietf:params:acme:error:{{fault.Problem}}","detail":"planted"}""";
    }

    private string Answer(HttpContext http, string step, string id, JsonNode? payload)
    {
        string origin = $"http://{http.Request.Host}";
        switch (step)
        {
            case "directory":
                return new JsonObject
                {
                    ["newNonce"] = $"{origin}/nonce",
                    ["newAccount"] = $"{origin}/account",
                    ["newOrder"] = $"{origin}/new",
                    ["renewalInfo"] = Window is null ? null : $"{origin}/renewal/",
                    ["meta"] = new JsonObject { ["externalAccountRequired"] = DemandsBinding },
                }.ToString();
            case "nonce" or "account":
                http.Response.Headers.Location = $"{origin}/account";
                return "";
            case "renewal" when http.Request.Path == $"/renewal/{CertificateId}":
                http.Response.Headers.RetryAfter = "7200";
                return $$"""{ "suggestedWindow": { "start": "{{Window?.Start:O}}", "end": "{{Window?.End:O}}" } }""";
            case "new":
                http.Response.Headers.Location = $"{origin}/order/{_orders.Count}";
                _orders.Add(new());
                return AnswerOrder(origin, step, _orders.Count - 1, payload);
            default:
                return AnswerOrder(origin, step, int.Parse(id, CultureInfo.InvariantCulture), payload);
        }
    }

    private string AnswerOrder(string origin, string step, int id, JsonNode? payload)
    {
        var order = _orders[id];
        order.IsValidated |= step == "challenge";
        if (step == "finalize")
        {
            (order.Chain, order.IssuedAt) = (Issue($"{payload!["csr"]}"), time.GetUtcNow() + IssuingTime);
        }

        string validation = order.IsValidated ? "valid" : "pending";
        return step switch
        {
            "certificate" => order.Chain!,
            "authorization" when order.IsValidated && FailsValidation => """
                { "status": "invalid",
                  "challenges": [{ "type": "dns-01" }, { "type": "http-01", "error": { "type": "dns", "detail": "no address" } }] }
                """,
            "authorization" => $$"""
                { "status": "{{validation}}",
                  "challenges": [{ "type": "http-01", "status": "{{validation}}", "url": "{{origin}}/challenge/{{id}}" }] }
                """,
            _ => $$"""
                { "status": "{{StateOf(order)}}", "authorizations": ["{{origin}}/authorization/{{id}}"],
                  "finalize": "{{origin}}/finalize/{{id}}", "certificate": "{{origin}}/certificate/{{id}}" }
                """,
        };
    }

    private string StateOf(Order order) => order switch
    {
        { IsValidated: false } => "pending",
        { Chain: null } => "ready",
        _ => time.GetUtcNow() < order.IssuedAt ? "processing" : "valid",
    };

    private string Issue(string signingRequest)
    {
        byte[] encoded = Base64Url.DecodeFromChars(signingRequest);
        var request = CertificateRequest.LoadSigningRequest(
            encoded, HashAlgorithmName.SHA256, CertificateRequestLoadOptions.UnsafeLoadCertificateExtensions);
        byte[] keyId = Convert.FromHexString("69885B6B87464041E1B37B847BA0AE2CDE01C8D4");
        request.CertificateExtensions.Add(X509AuthorityKeyIdentifierExtension.CreateFromSubjectKeyIdentifier(keyId));
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var now = time.GetUtcNow();
        using var issued = request.Create(
            new("CN=fake"), X509SignatureGenerator.CreateForECDsa(key), now, now.AddDays(90), Convert.FromHexString("87654321"));
        return issued.ExportCertificatePem();
    }

    private sealed record Fault(int Status, string Problem, int Times, int? RetryAfter);

    private sealed class Order
    {
        public bool IsValidated { get; set; }

        public string? Chain { get; set; }

        public DateTimeOffset IssuedAt { get; set; }
    }
}
