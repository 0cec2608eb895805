using System.Buffers.Text;
using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;

namespace Coreutil.Fleet.Certificates;

/// <summary>The CA has refused, or its answer is not one of ACME.</summary>
internal sealed class AcmeException(string message, TimeSpan? retryAfter = null) : IOException(message)
{
    public TimeSpan? RetryAfter => retryAfter;
}

/// <summary>Makes one order with the challenge http-01 (RFC 8555, 7.1). The ingresses answer that challenge by themselves.</summary>
internal sealed class AcmeClient(Uri directory, string? email, AcmeAccount account, TimeProvider time) : IDisposable
{
    private const int NonceAttempts = 20;
    private static readonly TimeSpan _poll = TimeSpan.FromSeconds(1);

    /// <summary>The longest period of a limit of Let's Encrypt.</summary>
    private static readonly TimeSpan _longestPause = TimeSpan.FromDays(7);

    private readonly HttpClient _http = new()
    {
        MaxResponseContentBufferSize = 1 << 20,
        DefaultRequestHeaders = { UserAgent = { new("coreutil", ProgramVersion.Current) } },
    };

    private JsonObject _urls = [];
    private string? _accountUrl;
    private string? _nonce;

    /// <summary>Returns the chain and its new key, as PEM.</summary>
    /// <exception cref="AcmeException">The order has failed.</exception>
    /// <exception cref="HttpRequestException">The CA cannot be reached.</exception>
    public async Task<string> OrderAsync(string host, CancellationToken cancel)
    {
        _urls = (await SendAsync(HttpMethod.Get, directory.AbsoluteUri, body: null, cancel)).Demand().Json;
        JsonArray contacts = email is null ? new() : new((JsonNode)$"mailto:{email}");
        var registration = new JsonObject { ["termsOfServiceAgreed"] = true, ["contact"] = contacts };
        _accountUrl = (await PostAsync($"{_urls["newAccount"]}", registration, cancel)).Location;

        var names = new JsonArray(new JsonObject { ["type"] = "dns", ["value"] = host });
        var order = await PostAsync($"{_urls["newOrder"]}", new() { ["identifiers"] = names }, cancel);
        foreach (var authorization in order.Json["authorizations"] as JsonArray ?? [])
        {
            await AuthorizeAsync($"{authorization}", cancel);
        }

        await PollAsync(order.Location, "ready", cancel);
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        await PostAsync($"{order.Json["finalize"]}", new() { ["csr"] = SigningRequestOf(host, key) }, cancel);
        var finished = await PollAsync(order.Location, "valid", cancel);
        var chain = await PostAsync($"{finished["certificate"]}", payload: null, cancel);
        return $"{chain.Text.Trim()}\n{key.ExportPkcs8PrivateKeyPem()}\n";
    }

    public void Dispose() => _http.Dispose();

    /// <summary>The subject is empty, because a common name has at most 64 characters.</summary>
    private static string SigningRequestOf(string host, ECDsa key)
    {
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(host);
        var request = new CertificateRequest("", key, HashAlgorithmName.SHA256) { CertificateExtensions = { names.Build(critical: true) } };
        return Base64Url.EncodeToString(request.CreateSigningRequest());
    }

    private static JsonObject? ChallengeOf(JsonObject authorization) =>
        (authorization["challenges"] as JsonArray)?.OfType<JsonObject>().FirstOrDefault(one => $"{one["type"]}" == "http-01");

    private static string? Describe(JsonNode? problem) =>
        problem is JsonObject && problem["detail"] is { } detail ? $"{$"{problem["type"]}".Split(':')[^1]}: {detail}" : null;

    private async Task AuthorizeAsync(string url, CancellationToken cancel)
    {
        var authorization = (await PostAsync(url, payload: null, cancel)).Json;
        if ($"{authorization["status"]}" == "valid")
        {
            return;
        }

        var challenge = ChallengeOf(authorization) ?? throw new AcmeException("the CA offers no challenge http-01 for this host");
        if ($"{challenge["status"]}" == "pending")
        {
            await PostAsync($"{challenge["url"]}", [], cancel);
        }

        await PollAsync(url, "valid", cancel);
    }

    private async Task<JsonObject> PollAsync(string url, string wanted, CancellationToken cancel)
    {
        while (true)
        {
            var reply = await PostAsync(url, payload: null, cancel);
            string status = $"{reply.Json["status"]}";
            if (status == wanted)
            {
                return reply.Json;
            }

            if (status is not ("pending" or "ready" or "processing"))
            {
                throw new AcmeException(Describe(reply.Json["error"] ?? ChallengeOf(reply.Json)?["error"]) ?? $"{url} is {status}");
            }

            await Task.Delay(reply.RetryAfter > _poll ? reply.RetryAfter.Value : _poll, time, cancel);
        }
    }

    private async Task<Reply> PostAsync(string url, JsonObject? payload, CancellationToken cancel)
    {
        for (int attempt = 1; ; attempt++)
        {
            if (_nonce is null)
            {
                (await SendAsync(HttpMethod.Head, $"{_urls["newNonce"]}", body: null, cancel)).Demand();
            }

            var reply = await SendAsync(HttpMethod.Post, url, account.Sign(url, _nonce ?? "", _accountUrl, payload), cancel);
            if ($"{reply.Json["type"]}" != "urn:ietf:params:acme:error:badNonce" || attempt == NonceAttempts)
            {
                return reply.Demand();
            }
        }
    }

    private async Task<Reply> SendAsync(HttpMethod method, string url, string? body, CancellationToken cancel)
    {
        if (!Uri.TryCreate(url, UriKind.Absolute, out var address) || address.Scheme != directory.Scheme)
        {
            throw new AcmeException($"{directory} does not answer like an ACME directory: check acme_url");
        }

        using var request = new HttpRequestMessage(method, address);
        request.Content = body is null ? null : new StringContent(body, new MediaTypeHeaderValue("application/jose+json"));
        using var response = await _http.SendAsync(request, cancel);
        var headers = response.Headers;
        _nonce = headers.TryGetValues("Replay-Nonce", out var nonces) ? nonces.First() : null;
        var pause = headers.RetryAfter?.Delta ?? headers.RetryAfter?.Date - time.GetUtcNow();
        string text = Encoding.UTF8.GetString(await response.Content.ReadAsByteArrayAsync(cancel));
        return new((int)response.StatusCode, text, headers.Location?.OriginalString ?? "", pause > _longestPause ? _longestPause : pause);
    }

    private sealed record Reply(int Status, string Text, string Location, TimeSpan? RetryAfter)
    {
        /// <summary>Empty for a text that is no JSON object.</summary>
        public JsonObject Json { get; } = Parse(Text);

        public Reply Demand() =>
            Status < 300 ? this : throw new AcmeException(Describe(Json) ?? $"the CA answers with status {Status}", RetryAfter);

        private static JsonObject Parse(string text)
        {
            try
            {
                return JsonNode.Parse(text, documentOptions: new() { AllowDuplicateProperties = false }) as JsonObject ?? [];
            }
            catch (JsonException)
            {
                return [];
            }
        }
    }
}
