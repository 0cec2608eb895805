using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using Coreutil.Confd.Backends.Remote;
using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Backends.Vault;

/// <summary>Sends requests to Vault with a token, and gets a new one when that has expired.</summary>
internal sealed class VaultClient(HttpNodes nodes, VaultLogin login, SecretMask mask) : IDisposable
{
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(30);

    private string _token = login.GivenToken;
    private (object? Pass, ConfdException? Failure) _lastRefusal;

    public Task<VaultAnswer> ReadAsync(string path, CancellationToken cancel) => SendAsync(Escape(path), body: null, cancel);

    public Task<VaultAnswer> ListAsync(string path, CancellationToken cancel) => SendAsync(Escape(path) + "?list=true", null, cancel);

    /// <summary>Vault locks a user out after five wrong logins, so the resources of one pass share a refusal.</summary>
    public async Task EnsureTokenAsync(object? pass, CancellationToken cancel)
    {
        if (_token.Length > 0)
        {
            return;
        }

        if (pass is not null && _lastRefusal.Pass == pass)
        {
            throw _lastRefusal.Failure!;
        }

        var answer = await SendAsync(Escape(login.Path), login.CreateBody(mask), cancel);
        if (answer.ClientToken is not { Length: > 0 } token)
        {
            string text = $"vault: the login at {login.Path} got {answer} and no token: check -auth-type, -path and the credentials";
            _lastRefusal = (pass, new ConfdException(text) { MayPass = true });
            throw _lastRefusal.Failure!;
        }

        _token = token;
    }

    /// <summary>Vault refuses an expired token like a missing right. But the default policy lets a valid token look itself up.</summary>
    public async Task<bool> HasExpiredAsync(CancellationToken cancel) =>
        (await ReadAsync("/auth/token/lookup-self", cancel)).Status == HttpStatusCode.Forbidden;

    /// <summary>Returns false if no login can replace the token.</summary>
    public bool TryDropToken()
    {
        if (login.IsPossible)
        {
            _token = "";
        }

        return login.IsPossible;
    }

    public void Dispose() => nodes.Dispose();

    private static string Escape(string path) => string.Join('/', path.Split('/').Select(Uri.EscapeDataString));

    private Task<VaultAnswer> SendAsync(string pathAndQuery, JsonObject? body, CancellationToken cancel)
    {
        mask.Set("client_token", _token);
        return nodes.AskAsync(CreateRequest, VaultAnswer.Of, _timeout, cancel);

        HttpRequestMessage CreateRequest(string node)
        {
            var request = new HttpRequestMessage(body is null ? HttpMethod.Get : HttpMethod.Put, $"{node}/v1{pathAndQuery}");
            request.Content = body is null ? null : new StringContent(body.ToJsonString(), Encoding.UTF8, "application/json");

            // An agent of Vault may be set to refuse requests without this header.
            request.Headers.Add("X-Vault-Request", "true");
            if (_token.Length > 0)
            {
                request.Headers.Add("X-Vault-Token", _token);
            }

            return request;
        }
    }
}
