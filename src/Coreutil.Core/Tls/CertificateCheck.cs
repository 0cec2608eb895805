using System.Globalization;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using Coreutil.Core.Files;

namespace Coreutil.Core.Tls;

/// <summary>
/// Finds out at the start why the other side would refuse a program's certificate, because a failed handshake tells the reason badly or
/// only to that side. The results are warnings: a client may not check, and a renewal takes effect without a restart. Files that cannot be
/// read give no warning, because <see cref="TlsFiles"/> refuses them.
/// </summary>
public static class CertificateCheck
{
    internal const string IssueAnew = "issue one with SHA-256, and with RSA of at least 2048 bits or P-256";
    private const string ServerUsage = "1.3.6.1.5.5.7.3.1";
    private const string ClientUsage = "1.3.6.1.5.5.7.3.2";
    private const string AnyUsage = "2.5.29.37.0";

    /// <param name="urls">The addresses at which clients reach the server.</param>
    public static IEnumerable<string> OfServer(string? certificateFile, IEnumerable<Uri> urls, DateTimeOffset now)
    {
        var hosts = urls.Where(url => url.Scheme == Uri.UriSchemeHttps).Select(url => url.IdnHost).Distinct();
        return Check(certificateFile, chain => [.. FaultsOf(chain, ServerUsage, "serverAuth", now), .. MissingNames(chain[0], hosts)]);
    }

    public static IEnumerable<string> OfClient(string? certificateFile, DateTimeOffset now) =>
        Check(certificateFile, chain => [.. FaultsOf(chain, ClientUsage, "clientAuth", now)]);

    public static IEnumerable<string> OfAuthorities(string? file, DateTimeOffset now) => Check(file, authorities =>
        authorities.All(authority => FindInvalidTime(authority, now) is not null)
            ? [$"{FindInvalidTime(authorities[0], now)}, and the file has no other valid authority: add the present one"]
            : []);

    private static IEnumerable<string> Check(string? file, Func<X509Certificate2Collection, string[]> findFaults)
    {
        try
        {
            var chain = new X509Certificate2Collection();
            chain.ImportFromPem(string.IsNullOrEmpty(file) ? "" : TextFile.Read(file).Text);
            return chain.Count == 0 ? [] : findFaults(chain).Select(fault => $"the certificate {file} {fault}");
        }
        catch (Exception unreadable) when (unreadable is CryptographicException or IOException or UnauthorizedAccessException)
        {
            return [];
        }
    }

    private static IEnumerable<string> FaultsOf(X509Certificate2Collection chain, string usage, string usageName, DateTimeOffset now)
    {
        if (CertificateStrength.FindUnusable(chain) is { } unusable)
        {
            yield return $"{unusable}, so handshakes will fail: {IssueAnew}";
        }
        else if (CertificateStrength.FindOld(chain) is { } old)
        {
            yield return $"{old}. It is used, but it is weak, and programs that check it may refuse it: {IssueAnew}";
        }

        if (FindInvalidTime(chain[0], now) is { } invalid)
        {
            yield return $"{invalid}, so programs that check it will refuse it: renew it, or correct this machine's clock";
        }

        var usages = chain[0].Extensions.OfType<X509EnhancedKeyUsageExtension>().FirstOrDefault()?.EnhancedKeyUsages;
        if (usages is not null && !usages.Cast<Oid>().Any(allowed => allowed.Value == usage || allowed.Value == AnyUsage))
        {
            yield return $"lacks the extended key usage {usageName}, so programs that check it will refuse it: issue one with that usage";
        }

        var keyUsage = chain[0].Extensions.OfType<X509KeyUsageExtension>().FirstOrDefault();
        if (keyUsage is not null && !keyUsage.KeyUsages.HasFlag(X509KeyUsageFlags.DigitalSignature))
        {
            yield return "lacks the key usage digitalSignature, so programs that check it may refuse it: issue one with that usage";
        }
    }

    private static IEnumerable<string> MissingNames(X509Certificate2 certificate, IEnumerable<string> hosts) => hosts
        .Where(host => Uri.CheckHostName(host) != UriHostNameType.Unknown && !certificate.MatchesHostname(host))
        .Select(host => $"is not for {host}, so clients of that address will refuse it: issue one with it as a subject alternative name");

    private static string? FindInvalidTime(X509Certificate2 certificate, DateTimeOffset now)
    {
        var (from, until) = (certificate.NotBefore.ToUniversalTime(), certificate.NotAfter.ToUniversalTime());
        if (now.UtcDateTime > until)
        {
            return $"expired on {Show(until)}";
        }

        return now.UtcDateTime < from ? $"is not valid before {Show(from)}" : null;

        static string Show(DateTime time) => time.ToString("yyyy-MM-dd HH:mm 'UTC'", CultureInfo.InvariantCulture);
    }
}
