using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Tls;

namespace Coreutil.Cluster.Join;

/// <summary>
/// Permits one machine to join a cluster. With the fingerprint, the machine checks that it is connected to the member that has
/// invited it. The secret proves the invitation. Both are hexadecimal numbers, so that a double click selects the whole token.
/// </summary>
/// <param name="Fingerprint">A reusable token has those of the keys of several members, one after the other.</param>
public sealed record JoinToken(string Fingerprint, string Secret)
{
    /// <summary>The environment variable for the token. Other users can read command lines, but not the environment of root's processes.</summary>
    public const string Variable = "NODE_TOKEN";

    private const int FingerprintLength = 64;
    private const int SecretLength = 32;

    /// <summary>Returns null if the text is not a token.</summary>
    public static JoinToken? Parse(string text)
    {
        text = text.Trim().ToLowerInvariant();
        bool hasLength = text.Length > FingerprintLength && text.Length % FingerprintLength == SecretLength;
        return hasLength && text.All(char.IsAsciiHexDigitLower) ? new(text[..^SecretLength], text[^SecretLength..]) : null;
    }

    public static string MakeSecret() => RandomNumberGenerator.GetHexString(SecretLength, lowercase: true);

    /// <summary>True if the token has the fingerprint of this certificate, or of its key.</summary>
    internal bool Names(X509Certificate2 shown)
    {
        string[] own = [ClusterCertificates.FingerprintOf(shown), ShownKey.FingerprintOf(shown.PublicKey.ExportSubjectPublicKeyInfo())];
        return Fingerprint.Chunk(FingerprintLength).Any(named => own.Contains(new string(named)));
    }

    public override string ToString() => Fingerprint + Secret;
}
