using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Coreutil.Tests.Shared;

/// <summary>A certificate authority for one test. It is a root, or signed by another authority.</summary>
internal sealed class TestAuthority : IDisposable
{
    public const string ServerAuth = "1.3.6.1.5.5.7.3.1";
    public const string ClientAuth = "1.3.6.1.5.5.7.3.2";

    private static readonly DateTimeOffset _from = DateTimeOffset.UtcNow.AddDays(-1);
    private readonly ECDsa _key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
    private readonly X509Certificate2 _certificate;

    public TestAuthority(string name, TestAuthority? issuer = null)
    {
        var request = new CertificateRequest($"CN={name}", _key, HashAlgorithmName.SHA256);
        request.CertificateExtensions.Add(new X509BasicConstraintsExtension(true, false, 0, true));
        _certificate = issuer is null
            ? request.CreateSelfSigned(_from, _from.AddDays(3))
            : request.Create(issuer._certificate, _from, _from.AddDays(3), RandomNumberGenerator.GetBytes(8)).CopyWithPrivateKey(_key);
    }

    public string Pem => _certificate.ExportCertificatePem() + "\n";

    /// <summary>A certificate for servers and clients, with its key.</summary>
    public (string Certificate, string Key) Issue(string name, DateTimeOffset? until = null, byte[]? serial = null) =>
        IssueTo($"CN={name}", "127.0.0.1", [ServerAuth, ClientAuth], until, serial);

    /// <summary>A certificate for localhost and this address, with its key.</summary>
    public (string Certificate, string Key) IssueTo(
        string subject, string address, string[] uses, DateTimeOffset? until = null, byte[]? serial = null)
    {
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest(subject, key, HashAlgorithmName.SHA256);
        var names = new SubjectAlternativeNameBuilder();
        names.AddDnsName("localhost");
        names.AddIpAddress(IPAddress.Parse(address));
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(new X509EnhancedKeyUsageExtension([.. uses.Select(use => new Oid(use))], false));
        using var issued = request.Create(_certificate, _from, until ?? _from.AddDays(2), serial ?? RandomNumberGenerator.GetBytes(8));
        return (issued.ExportCertificatePem() + "\n", key.ExportPkcs8PrivateKeyPem() + "\n");
    }

    /// <summary>Returns a revocation list in DER.</summary>
    public byte[] Revoke(params byte[][] serials)
    {
        var list = new CertificateRevocationListBuilder();
        Array.ForEach(serials, serial => list.AddEntry(serial));
        return list.Build(_certificate, crlNumber: 1, _from.AddDays(3), HashAlgorithmName.SHA256);
    }

    public byte[] Serial => _certificate.SerialNumberBytes.ToArray();

    public void Dispose()
    {
        _certificate.Dispose();
        _key.Dispose();
    }
}
