using System.Net;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text;
using Coreutil.Core.Files;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Applets.Etcd;

/// <summary>The self-signed certificates of <c>--auto-tls</c> and <c>--peer-auto-tls</c>, at the paths of upstream etcd.</summary>
internal sealed record AutoTls(bool ForClients = false, bool ForPeers = false, int Years = 1)
{
    private const UnixFileMode Private = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>Writes the certificates that are missing or have expired, and returns the configuration with them.</summary>
    /// <exception cref="EtcdStartException">The files cannot be written.</exception>
    public EtcdConfig Apply(EtcdConfig config, DateTimeOffset now)
    {
        string data = config.EffectiveDataDirectory;
        if (ForClients)
        {
            var tls = Provide(config.ClientTls, data, "client", [.. config.ListenClientUrls, .. config.AdvertiseClientUrls], now);
            config = config with { ClientTls = tls };
        }

        if (ForPeers)
        {
            // No authority knows the certificates of the other members.
            var tls = Provide(config.PeerTls, data, "peer", [.. config.ListenPeerUrls, .. config.InitialAdvertisePeerUrls], now);
            config = config with { PeerTls = tls with { Servers = new KeyFilter(_ => null) } };
        }

        return config;
    }

    private TlsSettings Provide(TlsSettings tls, string data, string side, Uri[] urls, DateTimeOffset now)
    {
        string folder = Path.Combine(data, "fixtures", side);
        tls = tls with { CertificateFile = Path.Combine(folder, "cert.pem"), KeyFile = Path.Combine(folder, "key.pem") };
        try
        {
            Directory.CreateDirectory(data, Private | UnixFileMode.UserExecute);
            Directory.CreateDirectory(folder);
            if (!IsUsable(tls, now))
            {
                Write(tls, urls, now);
            }

            return tls;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            throw new EtcdStartException($"cannot keep a self-signed certificate in {folder}: {failure.Reason()}", failure);
        }
    }

    private static bool IsUsable(TlsSettings tls, DateTimeOffset now)
    {
        try
        {
            using var present = X509Certificate2.CreateFromPemFile(tls.CertificateFile, tls.KeyFile);
            return present.NotAfter > now;
        }
        catch (Exception unusable) when (unusable is FileNotFoundException or CryptographicException or ArgumentException)
        {
            return false;
        }
    }

    private void Write(TlsSettings tls, Uri[] urls, DateTimeOffset now)
    {
        var names = new SubjectAlternativeNameBuilder();
        foreach (string host in urls.Select(url => url.IdnHost).Where(host => host.Length > 0).Distinct())
        {
            if (IPAddress.TryParse(host, out var address))
            {
                names.AddIpAddress(address);
            }
            else
            {
                names.AddDnsName(host);
            }
        }

        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var request = new CertificateRequest("O=etcd", key, HashAlgorithmName.SHA256) { CertificateExtensions = { names.Build() } };
        using var certificate = request.CreateSelfSigned(now.AddHours(-1), now.AddYears(Years));
        AtomicFile.Write(tls.KeyFile, Encoding.ASCII.GetBytes(key.ExportPkcs8PrivateKeyPem() + "\n"), Private);
        AtomicFile.WriteAllText(tls.CertificateFile, certificate.ExportCertificatePem() + "\n");
    }
}
