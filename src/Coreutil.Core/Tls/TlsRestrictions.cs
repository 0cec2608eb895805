using System.Collections.Immutable;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Go;

namespace Coreutil.Core.Tls;

/// <summary>What a handshake must meet beside the trust of an authority. An empty value restricts nothing.</summary>
public sealed record TlsRestrictions
{
    private const string CommonName = "2.5.4.3";

    private static readonly string[] _keyExchanges = ["TLS_RSA_WITH_", "TLS_ECDHE_RSA_WITH_", "TLS_ECDHE_ECDSA_WITH_"];

    private static readonly TlsCipherSuite[] _suitesOfTls13 =
        [TlsCipherSuite.TLS_AES_128_GCM_SHA256, TlsCipherSuite.TLS_AES_256_GCM_SHA384, TlsCipherSuite.TLS_CHACHA20_POLY1305_SHA256];

    public string RevocationFile { get; init; } = "";

    /// <summary>The certificate of the other side must have one of these common names.</summary>
    public ImmutableArray<string> CommonNames { get; init; } = [];

    /// <summary>The certificate of the other side must be valid for one of these names or addresses.</summary>
    public ImmutableArray<string> Hosts { get; init; } = [];

    public SslProtocols Versions { get; init; }

    /// <summary>As in Go, the suites of TLS 1.3 are always allowed.</summary>
    public ImmutableArray<TlsCipherSuite> CipherSuites { get; init; } = [];

    public bool JudgesCertificates => RevocationFile.Length > 0 || !CommonNames.IsEmpty || !Hosts.IsEmpty;

    /// <summary>Takes a name of IANA or of Go. Returns null for an unknown suite, and for one without encryption or certificates.</summary>
    public static TlsCipherSuite? FindCipherSuite(string name)
    {
        string ofIana = name.EndsWith("_POLY1305", StringComparison.Ordinal) ? $"{name}_SHA256" : name;
        if (!Enum.TryParse(ofIana, out TlsCipherSuite suite) || name.Contains("_NULL_", StringComparison.Ordinal))
        {
            return null;
        }

        bool hasCertificates = _keyExchanges.Any(exchange => name.StartsWith(exchange, StringComparison.Ordinal));
        return hasCertificates || _suitesOfTls13.Contains(suite) ? suite : null;
    }

    internal CipherSuitesPolicy? CreatePolicy() => CipherSuites.IsEmpty ? null : new(CipherSuites.Union(_suitesOfTls13));

    internal string? RefuseName(X509Certificate2 shown)
    {
        if (!CommonNames.IsEmpty && !CommonNames.Contains(CommonNameOf(shown)))
        {
            return $"the certificate has the common name {GoQuote.Quote(CommonNameOf(shown))}, not {string.Join(" or ", CommonNames)}";
        }

        bool isForHost = Hosts.IsEmpty || Hosts.Any(host => IsFor(shown, host));
        return isForHost ? null : $"the certificate of {GoQuote.Quote(shown.Subject)} is not for {string.Join(" or ", Hosts)}";
    }

    /// <summary>As in Go, a text that is no host name, such as <c>*.example.org</c>, must be in the certificate as it is.</summary>
    private static bool IsFor(X509Certificate2 shown, string host)
    {
        if (Uri.CheckHostName(host) != UriHostNameType.Unknown)
        {
            return shown.MatchesHostname(host, allowWildcards: true, allowCommonName: false);
        }

        var names = shown.Extensions.OfType<X509SubjectAlternativeNameExtension>().SelectMany(extension => extension.EnumerateDnsNames());
        return names.Contains(host, StringComparer.OrdinalIgnoreCase);
    }

    /// <summary>.NET's simple name would fall back to other parts of the subject.</summary>
    private static string CommonNameOf(X509Certificate2 shown) => shown.SubjectName.EnumerateRelativeDistinguishedNames()
        .FirstOrDefault(part => !part.HasMultipleElements && part.GetSingleElementType().Value == CommonName)
        ?.GetSingleElementValue() ?? "";
}
