using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Coreutil.Core.Tls;

/// <summary>The key that the other side of a handshake has proved to own, and what the trusted authorities say about it.</summary>
/// <param name="Refusal">Why the authorities alone would refuse the certificate, or null.</param>
public sealed record ShownKey(string Fingerprint, string? Refusal)
{
    /// <summary>The subject of the trusted root that vouches for the certificate. It comes from our file, so it cannot be forged.</summary>
    public string? Authority { get; init; }

    /// <summary>The host that this side has called. Null if the other side is the client.</summary>
    public string? CalledHost { get; init; }

    /// <param name="publicKey">The key as a SubjectPublicKeyInfo.</param>
    public static string FingerprintOf(ReadOnlySpan<byte> publicKey) => Convert.ToHexStringLower(SHA256.HashData(publicKey));

    internal static ShownKey Of(X509Certificate? shown, X509Chain? chain, SslPolicyErrors errors, string? refusal)
    {
        string fingerprint = shown is X509Certificate2 certificate ? FingerprintOf(certificate.PublicKey.ExportSubjectPublicKeyInfo()) : "";
        bool hasTrustedRoot = errors == SslPolicyErrors.None && chain is { ChainElements.Count: > 0 };
        return new(fingerprint, refusal) { Authority = hasTrustedRoot ? chain!.ChainElements[^1].Certificate.Subject : null };
    }
}
