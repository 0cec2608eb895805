using System.Runtime.InteropServices;
using Coreutil.Core.Linux;

namespace Coreutil.Core.Tls;

/// <summary>
/// Lets OpenSSL show this program's own certificate if it is signed with SHA-1 or has an RSA key of 1,024 bits, as upstream etcd does.
/// The other side decides whether it trusts that. A lower security level would also allow old protocols, ciphers and signatures in the
/// handshake. So only the three checks of the own chain are relaxed, and all others stay with OpenSSL (SSL_CTX_set_security_callback(3)).
/// </summary>
internal static unsafe class OldCertificates
{
    // CRYPTO_EX_INDEX_SSL_CTX, SSL_SECOP_EE_KEY, SSL_SECOP_CA_KEY and SSL_SECOP_CA_MD. The checks of the other side have other numbers.
    private const int ContextKind = 1;
    private const int OwnKey = 0x60010;
    private const int OwnAuthorityKey = 0x60011;
    private const int OwnSignature = 0x60012;

    // OpenSSL's estimates of the strength, in bits.
    private const int Rsa1024Strength = 80;
    private const int Sha1Strength = 63;

    // .NET does not give access to its OpenSSL contexts, so the hook for new objects has to reach them.
    private static readonly Lazy<int> _hook = new(() => LibC.AddOpenSslHook(ContextKind, 0, 0, &OnNewContext, 0, 0));
    private static delegate* unmanaged<nint, nint, int, int, int, nint, nint, int> _usualCheck;

    /// <summary>Takes effect for all certificates that this process uses for the first time after the call.</summary>
    public static void Allow() => _ = _hook.Value;

    [UnmanagedCallersOnly]
    private static void OnNewContext(nint context, nint item, nint items, int index, nint number, nint pointer)
    {
        _usualCheck = LibC.GetSecurityCallback(context);
        LibC.SetSecurityCallback(context, &Check);
    }

    [UnmanagedCallersOnly]
    private static int Check(nint connection, nint context, int operation, int strength, int algorithm, nint subject, nint data)
    {
        bool isOldKey = operation is OwnKey or OwnAuthorityKey && strength >= Rsa1024Strength;
        bool isOldSignature = operation == OwnSignature && strength >= Sha1Strength;
        return isOldKey || isOldSignature ? 1 : _usualCheck(connection, context, operation, strength, algorithm, subject, data);
    }
}
