using System.Collections.ObjectModel;
using System.Net.Security;
using System.Runtime.CompilerServices;
using System.Security.Cryptography.X509Certificates;

namespace Coreutil.Core.Tls;

/// <summary>
/// Makes a handshake send the chain of a file. .NET alone ends the chain at the first root that this machine trusts, and so drops the
/// cross-signature that a peer with older roots needs.
/// </summary>
public static class SentChain
{
    /// <param name="own">The certificate with its private key.</param>
    /// <param name="file">All certificates of its file.</param>
    public static SslStreamCertificateContext Of(X509Certificate2 own, X509Certificate2Collection file)
    {
        // The path that .NET finds completes a file whose intermediate CA is only in the machine's store.
        var path = SslStreamCertificateContext.Create(own, file, offline: true).IntermediateCertificates;

        // OpenSSL refuses to send a weak certificate, and would fail each handshake for one that the path does not even need.
        var candidates = file.Where(one => !CertificateStrength.IsWeak(one)).Concat(path);
        var unsent = candidates.ExceptBy([own.Thumbprint], one => one.Thumbprint).ToList();

        // A correct file keeps its order. In any other one, each CA moves behind what it has signed, and unrelated ones are left out.
        List<X509Certificate2> sent = [own];
        while ((unsent.Find(one => IsIssuerOfAny(one, sent)) ?? unsent.Find(path.Contains)) is { } next)
        {
            sent.Add(next);
            unsent.RemoveAll(one => ReferenceEquals(one, next));
        }

        return CreateContext(own, sent[1..].AsReadOnly(), trust: null);
    }

    private static bool IsIssuerOfAny(X509Certificate2 authority, List<X509Certificate2> certificates) =>
        certificates.Exists(one => one.Issuer.Equals(authority.Subject, StringComparison.OrdinalIgnoreCase));

    /// <summary>No public method takes a chain as it is. Such a context knows no root, so it downloads no OCSP response.</summary>
    [UnsafeAccessor(UnsafeAccessorKind.Constructor)]
    private static extern SslStreamCertificateContext CreateContext(
        X509Certificate2 target, ReadOnlyCollection<X509Certificate2> intermediates, SslCertificateTrust? trust);
}
