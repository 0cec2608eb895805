using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;
using Coreutil.Core.Secrets;

namespace Coreutil.Confd.Backends.Vault;

/// <summary>Sends requests to Vault with a token. It renews the token, and gets a new one when that has expired.</summary>
internal sealed class VaultClient(HttpNodes nodes, VaultLogin login, SecretMask mask, TimeProvider time) : IDisposable
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan _pauseAfterFailure = TimeSpan.FromSeconds(5);

    /// <summary>Only a first renewal tells how long a given token lasts.</summary>
    private volatile Session _session = new(login.GivenToken, login.GivenToken.Length > 0 ? TimeSpan.Zero : null, time.GetTimestamp());

    public Task<VaultAnswer> ReadAsync(string path, CancellationToken cancel) => SendAsync(Escape(path), null, _session.Token, cancel);

    public Task<VaultAnswer> ListAsync(string path, CancellationToken cancel) =>
        SendAsync(Escape(path) + "?list=true", body: null, _session.Token, cancel);

    public async Task EnsureTokenAsync(CancellationToken cancel)
    {
        if (_session.Token.Length > 0)
        {
            return;
        }

        var answer = await SendAsync(Escape(login.Path), login.CreateBody(mask), token: "", cancel);
        if (answer.ClientToken is not { Length: > 0 } token)
        {
            // Vault answers 403 without counting while the user is locked out, and if the login is not mounted.
            bool isCounted = login.CanLockOut && answer.Status != HttpStatusCode.Forbidden;
            string text = $"vault: the login at {login.Path} got {answer} and no token: {login.Advice}";
            throw new ConfdException(text)
            {
                MayPass = !isCounted,
                Refusal = isCounted ? CredentialRefusal.Counted : CredentialRefusal.Uncounted,
            };
        }

        _session = new(token, answer.RenewableLife / 2, time.GetTimestamp());
    }

    /// <summary>Renews the token after half of its life. After a refusal it stays until it expires.</summary>
    /// <exception cref="ConfdException">Vault cannot serve at present.</exception>
    public async Task RenewIfDueAsync(CancellationToken cancel)
    {
        var session = _session;
        if (session.RenewAfter is not { } due || time.GetElapsedTime(session.Start) < due)
        {
            return;
        }

        TimeSpan? next = _pauseAfterFailure;
        try
        {
            next = (await SendAsync("/auth/token/renew-self", body: [], session.Token, cancel)).RenewableLife / 2;
        }
        finally
        {
            // A read may have logged in meanwhile.
            Interlocked.CompareExchange(ref _session, new(session.Token, next, time.GetTimestamp()), session);
        }
    }

    /// <summary>Vault refuses an expired token like a missing right. But the default policy lets a valid token look itself up.</summary>
    public Task<VaultAnswer> LookUpTokenAsync(CancellationToken cancel) => ReadAsync("/auth/token/lookup-self", cancel);

    /// <summary>Returns false if no login can replace the token.</summary>
    public bool TryDropToken()
    {
        if (login.IsPossible)
        {
            _session = new(Token: "", RenewAfter: null, Start: 0);
        }

        return login.IsPossible;
    }

    public void Dispose() => nodes.Dispose();

    private static string Escape(string path) => string.Join('/', path.Split('/').Select(Uri.EscapeDataString));

    private Task<VaultAnswer> SendAsync(string pathAndQuery, JsonObject? body, string token, CancellationToken cancel)
    {
        mask.Set("client_token", token);
        return nodes.AskAsync(CreateRequest, VaultAnswer.Of, _timeout, cancel);

        HttpRequestMessage CreateRequest(string node)
        {
            var request = new HttpRequestMessage(body is null ? HttpMethod.Get : HttpMethod.Put, $"{node}/v1{pathAndQuery}");
            request.Content = body is null ? null : new StringContent(body.ToJsonString(), Encoding.UTF8, "application/json");

            // An agent of Vault may be set to refuse requests without this header.
            request.Headers.Add("X-Vault-Request", "true");
            if (token.Length > 0)
            {
                request.Headers.Add("X-Vault-Token", token);
            }

            return request;
        }
    }

    /// <param name="RenewAfter">Counts from the timestamp <paramref name="Start"/>. Null: never.</param>
    private sealed record Session(string Token, TimeSpan? RenewAfter, long Start);
}
