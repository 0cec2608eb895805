using System.Runtime.InteropServices;
using Coreutil.Core.Linux;

namespace Coreutil.Core.Tls;

/// <summary>
/// Makes the choices of Go and of the browsers for TLS 1.3: AES-128 first, and one session ticket instead of two. A cipher policy of .NET
/// would end the resumption of sessions, so OpenSSL's hooks for new objects set both.
/// </summary>
public static unsafe class WebHandshakes
{
    // CRYPTO_EX_INDEX_SSL and CRYPTO_EX_INDEX_SSL_CTX.
    private const int ConnectionKind = 0;
    private const int ContextKind = 1;

    /// <summary>Takes effect for the whole process, and must come before its first handshake.</summary>
    public static void Prefer()
    {
        _ = LibC.AddOpenSslHook(ContextKind, 0, 0, &OnNewContext, 0, 0);
        _ = LibC.AddOpenSslHook(ConnectionKind, 0, 0, &OnNewConnection, 0, 0);
    }

    [UnmanagedCallersOnly]
    private static void OnNewContext(nint context, nint item, nint items, int index, nint number, nint pointer) =>
        _ = LibC.SetTls13Ciphers(context, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");

    [UnmanagedCallersOnly]
    private static void OnNewConnection(nint connection, nint item, nint items, int index, nint number, nint pointer) =>
        _ = LibC.SetTicketCount(connection, 1);
}
