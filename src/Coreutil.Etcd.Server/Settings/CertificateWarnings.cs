using Coreutil.Core.Tls;

namespace Coreutil.Etcd.Server.Settings;

/// <summary>Checks the certificates of a member or proxy for each use that the settings make of them.</summary>
public static class CertificateWarnings
{
    public static IEnumerable<string> Of(EtcdConfig config, DateTimeOffset now)
    {
        var (clients, peers) = (config.ClientTls, config.PeerTls);
        IEnumerable<string> warnings =
        [
            .. CertificateCheck.OfServer(clients.CertificateFile, config.AdvertiseClientUrls, now),
            .. CertificateCheck.OfAuthorities(clients.TrustedCaFile, now),
            .. CertificateCheck.OfServer(peers.CertificateFile, config.InitialAdvertisePeerUrls, now),
            .. CertificateCheck.OfAuthorities(peers.TrustedCaFile, now),

            // A member that asks its peers for certificates will be asked by them too.
            .. peers.RequiresClientCertificate ? CertificateCheck.OfClient(peers.AsClient().CertificateFile, now) : [],
        ];
        return warnings.Distinct();
    }
}
