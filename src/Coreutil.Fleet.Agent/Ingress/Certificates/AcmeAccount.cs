using System.Buffers.Text;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;

namespace Coreutil.Fleet.Ingress.Certificates;

/// <summary>The key of the cluster's account at a CA. It signs requests with ES256 (RFC 8555, 6.2).</summary>
internal sealed class AcmeAccount : IDisposable
{
    public const string SecretName = "acme-account";
    private readonly ECDsa _key = ECDsa.Create();

    /// <exception cref="InvalidDataException">The text is no such key.</exception>
    public AcmeAccount(string pem)
    {
        try
        {
            _key.ImportFromPem(pem);
        }
        catch (Exception invalid) when (invalid is ArgumentException or CryptographicException)
        {
            throw new InvalidDataException($"the secret {SecretName} is no EC key: remove it, so that fleet makes one", invalid);
        }
    }

    public static string CreatePem()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        return key.ExportPkcs8PrivateKeyPem();
    }

    public static string ThumbprintOf(string pem)
    {
        using var account = new AcmeAccount(pem);
        return Base64Url.EncodeToString(SHA256.HashData(Encoding.UTF8.GetBytes(account.PublicKey().ToJsonString())));
    }

    /// <param name="accountUrl">Null for the request that asks for it.</param>
    /// <param name="payload">Null: the request only reads.</param>
    public string Sign(string url, string nonce, string? accountUrl, JsonObject? payload)
    {
        var header = new JsonObject { ["alg"] = "ES256", ["nonce"] = nonce, ["url"] = url };
        header.Add(accountUrl is null ? new("jwk", PublicKey()) : new("kid", accountUrl));
        var (head, body) = (Encode(header), Encode(payload));
        byte[] signature = _key.SignData(Encoding.ASCII.GetBytes($"{head}.{body}"), HashAlgorithmName.SHA256);
        return new JsonObject { ["protected"] = head, ["payload"] = body, ["signature"] = Base64Url.EncodeToString(signature) }.ToString();
    }

    public void Dispose() => _key.Dispose();

    private static string Encode(JsonObject? json) => Base64Url.EncodeToString(Encoding.UTF8.GetBytes(json?.ToJsonString() ?? ""));

    /// <summary>The thumbprint needs the members in this order (RFC 7638).</summary>
    private JsonObject PublicKey()
    {
        var point = _key.ExportParameters(includePrivateParameters: false).Q;
        var (x, y) = (Base64Url.EncodeToString(point.X), Base64Url.EncodeToString(point.Y));
        return new() { ["crv"] = "P-256", ["kty"] = "EC", ["x"] = x, ["y"] = y };
    }
}
