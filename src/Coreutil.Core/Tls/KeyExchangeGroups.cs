using Coreutil.Core.Linux;

namespace Coreutil.Core.Tls;

/// <summary>
/// Offers the groups for the key exchange that OpenSSL 3.0 offers, so that each peer of an earlier release still connects. The defaults of
/// 3.5 lack three of them, and add a post-quantum key that some servers and firewalls refuse for its size. Only a configuration reaches
/// the contexts of .NET's servers and clients alike.
/// </summary>
public static unsafe class KeyExchangeGroups
{
    private static ReadOnlySpan<byte> Configuration => """
        openssl_conf = start
        [start]
        ssl_conf = tls
        [tls]
        system_default = defaults
        [defaults]
        Groups = X25519:P-256:X448:P-521:P-384:ffdhe2048:ffdhe3072:ffdhe4096:ffdhe6144:ffdhe8192
        """u8;

    /// <summary>Takes effect for the whole process, and must come before its first handshake.</summary>
    public static void Pin()
    {
        fixed (byte* text = Configuration)
        {
            nint reader = LibC.OpenMemoryReader(text, Configuration.Length);
            nint configuration = LibC.NewOpenSslConfiguration(method: 0);
            _ = LibC.ReadOpenSslConfiguration(configuration, reader, out _);
            _ = LibC.ApplyOpenSslConfiguration(configuration, application: 0, flags: 0);
            LibC.FreeOpenSslConfiguration(configuration);
            LibC.CloseMemoryReader(reader);
        }
    }
}
