using System.Security.Cryptography.X509Certificates;

namespace Coreutil.Core.Tls;

/// <summary>Judges the keys and signatures of a program's own certificate, which comes first, and of the authorities after it.</summary>
internal static class CertificateStrength
{
    private const string Md5WithRsa = "1.2.840.113549.1.1.4";
    private const string Sha1WithRsa = "1.2.840.113549.1.1.5";
    private const string Sha1WithEcdsa = "1.2.840.10045.4.1";
    private const string Dsa = "1.2.840.10040.4.1";
    private const string EllipticCurve = "1.2.840.10045.2.1";

    /// <summary>The encoded names of P-256, P-384 and P-521, which are the curves of TLS 1.3.</summary>
    private static readonly string[] _curves = ["06082A8648CE3D030107", "06052B81040022", "06052B81040023"];

    /// <summary>Why no usual handshake can succeed with this chain, or null.</summary>
    public static string? FindUnusable(X509Certificate2Collection chain)
    {
        var key = chain[0].PublicKey;
        if (key.Oid.Value == Dsa)
        {
            return "has a DSA key";
        }

        if (key.Oid.Value == EllipticCurve && !_curves.Contains(Convert.ToHexString(key.EncodedParameters?.RawData ?? [])))
        {
            return "has a key on another curve than P-256, P-384 or P-521";
        }

        return FindWeak(chain, leastRsaBits: 1024, "MD5", [Md5WithRsa]);
    }

    /// <summary>Why this chain needs <see cref="OldCertificates"/>, or null.</summary>
    public static string? FindOld(X509Certificate2Collection chain) =>
        FindWeak(chain, leastRsaBits: 2048, "SHA-1", [Sha1WithRsa, Sha1WithEcdsa]);

    public static bool IsWeak(X509Certificate2 certificate) => (FindUnusable([certificate]) ?? FindOld([certificate])) is not null;

    private static string? FindWeak(X509Certificate2Collection chain, int leastRsaBits, string digest, string[] signatures)
    {
        foreach (var certificate in chain)
        {
            // A weak root is not sent, and nobody checks the signature of a certificate that has signed itself.
            bool isOwn = ReferenceEquals(certificate, chain[0]);
            bool isSelfSigned = certificate.SubjectName.RawData.AsSpan().SequenceEqual(certificate.IssuerName.RawData);
            string whose = isOwn ? "" : "has an authority that ";
            using var rsa = certificate.GetRSAPublicKey();
            if (rsa?.KeySize < leastRsaBits && (isOwn || !isSelfSigned))
            {
                return $"{whose}has an RSA key of {rsa.KeySize} bits";
            }

            if (!isSelfSigned && signatures.Contains(certificate.SignatureAlgorithm.Value))
            {
                return $"{whose}is signed with {digest}";
            }
        }

        return null;
    }
}
