using System.Net.Security;
using System.Security.Authentication;
using Coreutil.Core.Tls;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Applets.Etcd;

// The flags for TLS. Their prefix is empty for the client ports, and "peer-" for the peer ports.
internal sealed partial record EtcdSettings
{
    private const int MostYears = 1000;

    private static TlsSettings Tls(Dictionary<string, string> given, string prefix)
    {
        var (certificate, key) = KeyPair(given, prefix) ?? ("", "");
        var restrictions = Restrictions(given, side: prefix.Length > 0 ? prefix : "client-");
        string trusted = Text(given, $"{prefix}trusted-ca-file");
        string oldTrusted = Text(given, $"{prefix}ca-file");

        // A revoked or unlisted client could otherwise simply show no certificate.
        bool requiresCertificate = restrictions.JudgesCertificates
            || Flag(given, $"{prefix}client-cert-auth")
            || oldTrusted.Length > 0
            || (trusted.Length > 0 && given.ContainsKey("config-file"));
        return new(certificate, key, trusted.Length > 0 ? trusted : oldTrusted, requiresCertificate)
        {
            Restrictions = restrictions,
            ClientFiles = prefix.Length > 0 ? KeyPair(given, "peer-client-") : null,
        };
    }

    private static (string Certificate, string Key)? KeyPair(Dictionary<string, string> given, string prefix) =>
        (Text(given, $"{prefix}cert-file"), Text(given, $"{prefix}key-file")) switch
        {
            ("", "") => null,
            ("", _) or (_, "") => throw new FormatException($"--{prefix}cert-file and --{prefix}key-file are given together or not at all"),
            var pair => pair,
        };

    private static TlsRestrictions Restrictions(Dictionary<string, string> given, string side) => new()
    {
        RevocationFile = Text(given, $"{side}crl-file"),
        CommonNames = List(given, $"{side}cert-allowed-cn"),
        Hosts = List(given, $"{side}cert-allowed-hostname"),
        CipherSuites = [.. List(given, "cipher-suites").Select(TlsRestrictions.FindCipherSuite).OfType<TlsCipherSuite>()],
        Versions = (Text(given, "tls-min-version"), Text(given, "tls-max-version")) switch
        {
            ("", "") => SslProtocols.None,
            ("TLS1.3", "TLS1.2") => throw new FormatException("--tls-min-version is above --tls-max-version: change one of them"),
            ("TLS1.3", _) => SslProtocols.Tls13,
            (_, "TLS1.2") => SslProtocols.Tls12,
            _ => SslProtocols.Tls12 | SslProtocols.Tls13,
        },
    };

    /// <summary>A certificate that is given has priority, as in upstream etcd.</summary>
    private static AutoTls ToAutoTls(EtcdConfig config, Dictionary<string, string> given)
    {
        bool forClients = Flag(given, "auto-tls") && config.ClientTls.IsEmpty && config.ListenClientUrls.Any(IsHttps);
        bool forPeers = Flag(given, "peer-auto-tls") && config.PeerTls.IsEmpty && config.ListenPeerUrls.Any(IsHttps);
        if (forPeers && (config.PeerTls.RequiresClientCertificate || config.PeerTls.TrustedCaFile.Length > 0))
        {
            throw new FormatException(
                "other settings demand a check of the peers, which no certificate of --peer-auto-tls can pass: "
                + "give --peer-cert-file and --peer-key-file");
        }

        return new(forClients, forPeers, Math.Clamp(Count(given, "self-signed-cert-validity"), 1, MostYears));
    }

    /// <summary>Returns a warning if a port admits clients that its settings seem to keep out.</summary>
    private static string? FindOpenPort(TlsSettings tls, IEnumerable<Uri> urls, string prefix)
    {
        if (tls is { TrustedCaFile.Length: > 0, RequiresClientCertificate: false } && urls.FirstOrDefault(IsHttps) is { } open)
        {
            return $"etcdmain: {open.OriginalString} serves everybody WITHOUT a certificate, because --{prefix}trusted-ca-file alone "
                + $"demands none, unlike in etcd 3: add --{prefix}client-cert-auth";
        }

        if (tls.Restrictions.JudgesCertificates && urls.FirstOrDefault(url => url.Scheme == Uri.UriSchemeHttp) is { } plain)
        {
            return $"etcdmain: revocation lists and allowed names do not hold at {plain.OriginalString}: change it to https";
        }

        return null;
    }

    private static bool IsHttps(Uri url) => url.Scheme == Uri.UriSchemeHttps;
}
