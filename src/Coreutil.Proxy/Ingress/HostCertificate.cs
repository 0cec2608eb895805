using System.Net.Security;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Tls;

namespace Coreutil.Proxy.Ingress;

/// <summary>Reads the PEM of a host: its certificate, the intermediate ones, and its key.</summary>
public static class HostCertificate
{
    /// <exception cref="InvalidDataException">The text has no such content. The message continues a sentence about the text.</exception>
    public static SslStreamCertificateContext Load(string pem)
    {
        try
        {
            var chain = new X509Certificate2Collection();
            chain.ImportFromPem(pem);
            return SentChain.Of(X509Certificate2.CreateFromPem(pem, pem), chain);
        }
        catch (Exception invalid) when (invalid is CryptographicException or ArgumentException or NotSupportedException)
        {
            throw new InvalidDataException(
                "is no PEM with the host's certificate first, and its RSA or EC key without a password", invalid);
        }
    }

    /// <summary>Serves the hosts without a certificate, so that <c>curl -k</c> works before DNS does.</summary>
    internal static SslStreamCertificateContext CreateSelfSigned(DateTimeOffset now)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("CN=no certificate for this host", key, HashAlgorithmName.SHA256);
        return SentChain.Of(request.CreateSelfSigned(now.AddDays(-1), now.AddYears(1)), []);
    }
}
