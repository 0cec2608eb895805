using System.Net.Http.Headers;
using System.Security.Authentication;
using System.Text;
using System.Text.Json.Nodes;
using Coreutil.Core.CommandLine;

namespace Coreutil.Fleet.Ingress.Certificates;

/// <summary>Sends requests to a CA, one at a time, and repeats those that may succeed later (RFC 8555, 6).</summary>
internal sealed class AcmeTransport(Uri directory, TimeProvider time) : IDisposable
{
    private const int NonceAttempts = 20;

    /// <summary>The pauses between them add up to 31 seconds, so <c>deploy</c> still waits when the error is known.</summary>
    private const int Attempts = 6;

    /// <summary>No repetition begins later than this after the first attempt.</summary>
    private static readonly TimeSpan _repeatTimeout = TimeSpan.FromMinutes(5);

    /// <summary>The longest period of a limit of Let's Encrypt.</summary>
    private static readonly TimeSpan _longestPause = TimeSpan.FromDays(7);

    private readonly HttpClient _http = new()
    {
        // Some CAs issue the certificate before they answer the request for it.
        Timeout = TimeSpan.FromMinutes(3),
        MaxResponseContentBufferSize = 1 << 20,
        DefaultRequestHeaders = { UserAgent = { new("coreutil", ProgramVersion.Current) } },
    };

    private string? _nonce;

    public TimeSpan RequestTimeout { get => _http.Timeout; init => _http.Timeout = value; }

    /// <summary>Empty before <see cref="ReadDirectoryAsync"/>.</summary>
    public JsonObject Directory { get; private set; } = [];

    public async Task ReadDirectoryAsync(CancellationToken cancel) => Directory = (await GetAsync(directory.AbsoluteUri, cancel)).Json;

    public Task<AcmeReply> GetAsync(string url, CancellationToken cancel) =>
        RepeatAsync(async () => (await SendAsync(HttpMethod.Get, url, body: null, cancel)).Demand(), MayEndSoon, cancel);

    /// <summary>Runs a step of an order until it succeeds, or until its error is final.</summary>
    public Task<AcmeReply> RepeatAsync(Func<Task<AcmeReply>> step, CancellationToken cancel) =>
        RepeatAsync(step, error => MayEndSoon(error) || MayBeStale(error), cancel);

    /// <summary>Repeats the request only for a bad nonce, because the CA has then done nothing.</summary>
    /// <param name="sign">Returns the body for a nonce.</param>
    public async Task<AcmeReply> PostAsync(string url, Func<string, string> sign, CancellationToken cancel)
    {
        for (int attempt = 1; ; attempt++)
        {
            if (_nonce is null)
            {
                (await SendAsync(HttpMethod.Head, $"{Directory["newNonce"]}", body: null, cancel)).Demand();
            }

            var reply = await SendAsync(HttpMethod.Post, url, sign(_nonce ?? ""), cancel);
            if (reply.Problem != "badNonce" || attempt == NonceAttempts)
            {
                return reply.Demand();
            }
        }
    }

    public void Dispose() => _http.Dispose();

    private static bool MayEndSoon(AcmeException error)
    {
        bool isUntrusted = error.GetBaseException() is AuthenticationException;
        bool isLimitWithoutEnd = error is { Status: 429, RetryAfter: null };
        return error.IsTemporary && !isUntrusted && !isLimitWithoutEnd;
    }

    /// <summary>A CA may answer from a replica of its database that lacks the latest change.</summary>
    private static bool MayBeStale(AcmeException error) =>
        error is { Status: 404 } or { Problem: "accountDoesNotExist" or "orderNotReady" };

    private async Task<AcmeReply> RepeatAsync(Func<Task<AcmeReply>> step, Func<AcmeException, bool> mayRepeat, CancellationToken cancel)
    {
        long started = time.GetTimestamp();
        for (int attempt = 1; ; attempt++)
        {
            try
            {
                return await step();
            }
            catch (AcmeException error) when (attempt < Attempts && mayRepeat(error))
            {
                var backoff = TimeSpan.FromSeconds(1 << (attempt - 1));
                var pause = error.RetryAfter > backoff ? error.RetryAfter.Value : backoff;
                if (time.GetElapsedTime(started) + pause > _repeatTimeout)
                {
                    throw;
                }

                await Task.Delay(pause, time, cancel);
            }
        }
    }

    private async Task<AcmeReply> SendAsync(HttpMethod method, string url, string? body, CancellationToken cancel)
    {
        if (!Uri.TryCreate(url, UriKind.Absolute, out var address) || address.Scheme != directory.Scheme)
        {
            throw new AcmeException($"{directory} does not answer like an ACME directory: check acme_url");
        }

        using var request = new HttpRequestMessage(method, address);
        request.Content = body is null ? null : new StringContent(body, new MediaTypeHeaderValue("application/jose+json"));
        _nonce = null;
        try
        {
            using var response = await _http.SendAsync(request, cancel);
            return await ReadAsync(response, cancel);
        }
        catch (HttpRequestException lost)
        {
            throw new AcmeException($"{address.Host}: {lost.GetBaseException().Message}", lost) { IsTemporary = true };
        }
        catch (OperationCanceledException late) when (!cancel.IsCancellationRequested)
        {
            throw new AcmeException($"{address.Host} has not answered in time", late) { IsTemporary = true };
        }
    }

    private async Task<AcmeReply> ReadAsync(HttpResponseMessage response, CancellationToken cancel)
    {
        var headers = response.Headers;
        _nonce = headers.TryGetValues("Replay-Nonce", out var nonces) ? nonces.First() : null;
        var pause = headers.RetryAfter?.Delta ?? headers.RetryAfter?.Date - time.GetUtcNow();
        string text = Encoding.UTF8.GetString(await response.Content.ReadAsByteArrayAsync(cancel));
        return new((int)response.StatusCode, text, headers.Location?.OriginalString ?? "", pause > _longestPause ? _longestPause : pause);
    }
}
