using System.Runtime.InteropServices;
using Coreutil.Core.Linux;

namespace Coreutil.Core.Tls;

/// <summary>
/// Makes the choices of Go and of the browsers for TLS 1.3: AES-128 first, and one session ticket instead of two. A cipher policy of .NET
/// would end the resumption of sessions, so OpenSSL's hooks set both.
/// </summary>
public static unsafe class WebHandshakes
{
    // CRYPTO_EX_INDEX_SSL_CTX and SSL_CLIENT_HELLO_SUCCESS.
    private const int ContextKind = 1;
    private const int HelloSuccess = 1;

    /// <summary>Takes effect for the whole process, and must come before its first handshake.</summary>
    public static void Prefer() => _ = LibC.AddOpenSslHook(ContextKind, 0, 0, &OnNewContext, 0, 0);

    [UnmanagedCallersOnly]
    private static void OnNewContext(nint context, nint item, nint items, int index, nint number, nint pointer)
    {
        _ = LibC.SetTls13Ciphers(context, "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");
        LibC.SetClientHelloCallback(context, &OnClientHello, 0);
    }

    /// <summary>Sets the count this late, because OpenSSL 3.5 writes its default after the hooks for new objects.</summary>
    [UnmanagedCallersOnly]
    private static int OnClientHello(nint connection, nint alert, nint argument)
    {
        _ = LibC.SetTicketCount(connection, 1);
        return HelloSuccess;
    }
}
