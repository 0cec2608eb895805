using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Portable;

namespace Coreutil.Core.Tls;

/// <summary>Reads a program's certificate with its key.</summary>
internal static class OwnCertificate
{
    private const string Rsa = "1.2.840.113549.1.1.1";
    private const string EllipticCurve = "1.2.840.10045.2.1";

    /// <param name="certificates">May also contain intermediate authorities, because the other side may know only the root.</param>
    /// <param name="isRenewal">Another certificate is in use, so one that cannot work must not replace it.</param>
    /// <exception cref="CryptographicException">The message has the reason and the next step.</exception>
    public static SslStreamCertificateContext Read(string certificates, string key, bool isRenewal)
    {
        var chain = new X509Certificate2Collection();
        chain.ImportFromPem(certificates);
        if (chain.Count == 0)
        {
            throw new CryptographicException("the first file has no line BEGIN CERTIFICATE: give the certificate in PEM format");
        }

        // A named curve is an object identifier, and explicit parameters are a sequence (RFC 5480 §2.1.1).
        if (chain[0].PublicKey is { Oid.Value: EllipticCurve, EncodedParameters.RawData: [0x30, ..] })
        {
            const string Cause = "the certificate's curve has explicit parameters in place of a name";
            throw new CryptographicException($"{Cause}: {CertificateCheck.IssueAnew}");
        }

        if (isRenewal && CertificateStrength.FindUnusable(chain) is { } unusable)
        {
            throw new CryptographicException($"the certificate {unusable}: {CertificateCheck.IssueAnew}");
        }

        if (!ClientBuild.IsOn && CertificateStrength.FindOld(chain) is not null)
        {
            OldCertificates.Allow();
        }

        return SentChain.Of(WithKey(certificates, key, chain[0]), chain);
    }

    private static X509Certificate2 WithKey(string certificates, string key, X509Certificate2 first)
    {
        try
        {
            return X509Certificate2.CreateFromPem(certificates, key);
        }
        catch (Exception refused) when (refused is CryptographicException or ArgumentException)
        {
            throw new CryptographicException(ExplainKey(key, first), refused);
        }
    }

    /// <summary>.NET has one message for most of these causes.</summary>
    private static string ExplainKey(string key, X509Certificate2 certificate)
    {
        if (!key.Contains("PRIVATE KEY-----", StringComparison.Ordinal))
        {
            return "the second file has no line BEGIN PRIVATE KEY: give the key in PEM format";
        }

        if (key.Contains("ENCRYPTED", StringComparison.Ordinal))
        {
            return "the key is protected by a passphrase: write a copy without one with 'openssl pkey'";
        }

        return certificate.PublicKey.Oid.Value is Rsa or EllipticCurve
            ? "the key is damaged, or does not belong to the first certificate of the file: give the key for which that one was issued"
            : $"the certificate has neither an RSA nor an ECDSA key: {CertificateCheck.IssueAnew}";
    }
}
