using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Fleet.Hosts;

namespace Coreutil.Cluster.Join;

/// <summary>
/// Creates the certificates with which the members of a cluster identify each other. Each text contains a certificate and its key. The certificates do not
/// expire. Every member has the authority's key and could renew its own certificate, so an expiry would protect nothing. It would only lock out machines whose
/// clock is wrong.
/// </summary>
internal static class ClusterCertificates
{
    private const string ForServers = "1.3.6.1.5.5.7.3.1";
    private const string ForClients = "1.3.6.1.5.5.7.3.2";
    private const int SerialBytes = 16;
    private static readonly DateTimeOffset _from = DateTimeOffset.UnixEpoch;
    private static readonly DateTimeOffset _until = new(9999, 1, 1, 0, 0, 0, TimeSpan.Zero);

    public static string MakeAuthority()
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(Roster.AuthorityName, key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(certificateAuthority: true, hasPathLengthConstraint: true, pathLengthConstraint: 0, critical: true));
        request.CertificateExtensions.Add(new X509KeyUsageExtension(X509KeyUsageFlags.KeyCertSign, critical: true));
        using var certificate = request.CreateSelfSigned(_from, _until);
        return TextOf(certificate, key);
    }

    /// <summary>Creates a certificate for the machine at this address. It is valid for a server and for a client.</summary>
    /// <param name="authority">Null for a worker. It signs its certificate itself, so that a daemon without a roster refuses it.</param>
    public static string Issue(string? authority, MachineKey machineKey, IPAddress address)
    {
        using var issuer = authority is null ? null : Read(authority);
        using var key = ECDsa.Create();
        key.ImportFromPem(machineKey.Pem);
        var request = new CertificateRequest($"CN={address}", key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddIpAddress(address);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([new Oid(ForServers), new Oid(ForClients)], critical: false));
        using var certificate = issuer is null
            ? request.CreateSelfSigned(_from, _until)
            : request.Create(issuer, _from, _until, RandomNumberGenerator.GetBytes(SerialBytes));
        return TextOf(certificate, key);
    }

    /// <exception cref="CryptographicException">The text does not contain a certificate with its key.</exception>
    public static X509Certificate2 Read(string text) => X509Certificate2.CreateFromPem(text, text);

    /// <summary>True if the text has a key, and its certificate for this address.</summary>
    public static bool IsFor(string? text, IPAddress address)
    {
        try
        {
            using var certificate = text is null ? null : Read(text);
            return certificate?.Subject == $"CN={address}";
        }
        catch (Exception other) when (other is CryptographicException or ArgumentException)
        {
            return false;
        }
    }

    public static string WithoutKey(string text)
    {
        using var certificate = Read(text);
        return $"{certificate.ExportCertificatePem()}\n";
    }

    /// <summary>Returns the fingerprint, which is the first part of a <see cref="JoinToken"/>.</summary>
    public static string FingerprintOf(X509Certificate certificate) => Convert.ToHexStringLower(SHA256.HashData(certificate.GetRawCertData()));

    private static string TextOf(X509Certificate2 certificate, ECDsa key) => $"{certificate.ExportCertificatePem()}\n{key.ExportPkcs8PrivateKeyPem()}\n";
}
