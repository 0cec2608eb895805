using System.Buffers.Text;
using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;

namespace Coreutil.Fleet.Ingress.Certificates;

/// <summary>
/// The steps of an order with the challenge http-01 (RFC 8555, 7.1), which the ingresses answer by themselves. Each step throws an
/// <see cref="AcmeException"/> if it fails.
/// </summary>
internal sealed class AcmeClient(AcmeTransport transport, AcmeAccount account, TimeProvider time)
{
    private const string NeedsBinding =
        "the CA needs external account binding, which fleet does not support: give --acme-url another CA, or the unit RouteCertificate=";

    private const int LongestPollSeconds = 10;
    private static readonly TimeSpan _pollTimeout = TimeSpan.FromMinutes(10);

    private string? _accountUrl;

    /// <summary>Finds or creates the account. Even a CA that demands a binding is asked, because it may know the key already.</summary>
    public async Task RegisterAsync(string? email, CancellationToken cancel)
    {
        await transport.ReadDirectoryAsync(cancel);
        bool demandsBinding = transport.Directory["meta"] is JsonObject meta && $"{meta["externalAccountRequired"]}" == "true";
        JsonArray contacts = email is null ? new() : new((JsonNode)$"mailto:{email}");
        var registration = new JsonObject { ["termsOfServiceAgreed"] = true, ["contact"] = contacts };
        try
        {
            _accountUrl = (await PostAsync($"{transport.Directory["newAccount"]}", registration, cancel)).Location;
        }
        catch (AcmeException error) when (error.Problem == "externalAccountRequired" || (demandsBinding && !error.IsTemporary))
        {
            throw new AcmeException($"{NeedsBinding} ({error.Message})", error);
        }
        catch (AcmeException error) when (error.Problem is "invalidContact" or "unsupportedContact")
        {
            throw new AcmeException($"{error.Message}: correct --acme-email", error);
        }
    }

    /// <summary>Creates an order, lets the CA validate the host, and returns the order's URL. The CA issues nothing yet.</summary>
    /// <param name="replaced">The ID of the certificate that this order renews, or null.</param>
    public async Task<string> PrepareAsync(string host, string? replaced, CancellationToken cancel)
    {
        var order = await CreateOrderAsync(host, transport.Directory["renewalInfo"] is null ? null : replaced, cancel);
        foreach (var authorization in order.Json["authorizations"] as JsonArray ?? [])
        {
            await transport.RepeatAsync(() => AcceptChallengeAsync($"{authorization}", cancel), cancel);
            await PollAsync($"{authorization}", "valid", cancel);
        }

        await PollAsync(order.Location, "ready", cancel);
        return order.Location;
    }

    /// <summary>Returns the chain of a prepared order, and the key, as PEM. A second call returns the same certificate.</summary>
    public async Task<string> FinishAsync(string orderUrl, string host, string key, CancellationToken cancel)
    {
        await transport.RepeatAsync(() => FinalizeAsync(orderUrl, SigningRequestOf(host, key), cancel), cancel);
        var finished = await PollAsync(orderUrl, "valid", cancel);
        var chain = await PostAsync($"{finished["certificate"]}", payload: null, cancel);
        return $"{chain.Text.Trim()}\n{key}\n";
    }

    /// <summary>The subject is empty, because a common name has at most 64 characters.</summary>
    private static string SigningRequestOf(string host, string pem)
    {
        using var key = ECDsa.Create();
        key.ImportFromPem(pem);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName(host);
        var request = new CertificateRequest("", key, HashAlgorithmName.SHA256) { CertificateExtensions = { names.Build(critical: true) } };
        return Base64Url.EncodeToString(request.CreateSigningRequest());
    }

    private static JsonObject? ChallengeOf(JsonObject authorization) =>
        (authorization["challenges"] as JsonArray)?.OfType<JsonObject>().FirstOrDefault(one => $"{one["type"]}" == "http-01");

    private async Task<AcmeReply> CreateOrderAsync(string host, string? replaced, CancellationToken cancel)
    {
        var order = new JsonObject { ["identifiers"] = new JsonArray(new JsonObject { ["type"] = "dns", ["value"] = host }) };
        if (replaced is not null)
        {
            order["replaces"] = replaced;
        }

        try
        {
            return await PostAsync($"{transport.Directory["newOrder"]}", order, cancel);
        }
        catch (AcmeException error) when (replaced is not null && error is { Status: not (null or 429 or 503) })
        {
            // RFC 9773, 5 names only alreadyReplaced. For the certificate of an earlier account, each CA chooses its own error.
            return await CreateOrderAsync(host, replaced: null, cancel);
        }
    }

    /// <summary>Reads the authorization first, because an earlier request may have arrived although its response was lost.</summary>
    private async Task<AcmeReply> AcceptChallengeAsync(string url, CancellationToken cancel)
    {
        var authorization = await PostOnceAsync(url, payload: null, cancel);
        if (authorization.State != "pending")
        {
            return authorization;
        }

        var challenge = ChallengeOf(authorization.Json) ?? throw new AcmeException("the CA offers no challenge http-01 for this host");
        try
        {
            return $"{challenge["status"]}" == "pending" ? await PostOnceAsync($"{challenge["url"]}", [], cancel) : authorization;
        }
        catch (AcmeException error) when (error.Status == (int)HttpStatusCode.Conflict)
        {
            // Let's Encrypt shows a challenge as pending while it validates it, and refuses a second request. The poll gets the result.
            return authorization;
        }
    }

    /// <summary>Reads the order first, so that it is finalized once. It has been ready, so "pending" is a stale answer.</summary>
    private async Task<AcmeReply> FinalizeAsync(string url, string signingRequest, CancellationToken cancel)
    {
        var order = await PostOnceAsync(url, payload: null, cancel);
        if (order.State is not ("ready" or "pending"))
        {
            return order;
        }

        return await PostOnceAsync($"{order.Json["finalize"]}", new() { ["csr"] = signingRequest }, cancel);
    }

    private async Task<JsonObject> PollAsync(string url, string wanted, CancellationToken cancel)
    {
        long started = time.GetTimestamp();
        for (int polls = 1; ; polls++)
        {
            var reply = await PostAsync(url, payload: null, cancel);
            if (reply.State == wanted)
            {
                return reply.Json;
            }

            if (reply.State is not ("pending" or "ready" or "processing"))
            {
                var problem = reply.Json["error"] ?? ChallengeOf(reply.Json)?["error"];
                throw new AcmeException(AcmeReply.Describe(problem) ?? $"{url} is {reply.State}");
            }

            var backoff = TimeSpan.FromSeconds(Math.Min(polls, LongestPollSeconds));
            var pause = reply.RetryAfter > backoff ? reply.RetryAfter.Value : backoff;
            if (time.GetElapsedTime(started) + pause > _pollTimeout)
            {
                throw new AcmeException($"the CA has not finished {url} in time") { IsTemporary = true, RetryAfter = reply.RetryAfter };
            }

            await Task.Delay(pause, time, cancel);
        }
    }

    private Task<AcmeReply> PostAsync(string url, JsonObject? payload, CancellationToken cancel) =>
        transport.RepeatAsync(() => PostOnceAsync(url, payload, cancel), cancel);

    private Task<AcmeReply> PostOnceAsync(string url, JsonObject? payload, CancellationToken cancel) =>
        transport.PostAsync(url, nonce => account.Sign(url, nonce, _accountUrl, payload), cancel);
}
