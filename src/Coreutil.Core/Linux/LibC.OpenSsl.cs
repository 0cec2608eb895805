using System.Runtime.InteropServices;

namespace Coreutil.Core.Linux;

// The calls into OpenSSL for which .NET has no API. The published binary binds them to its own copy of the library.
public static unsafe partial class LibC
{
    private const string OpenSsl = "libssl.so.3";

    [LibraryImport(OpenSsl, EntryPoint = "OPENSSL_init_crypto")]
    public static partial int InitializeOpenSsl(ulong options, nint settings);

    [LibraryImport(OpenSsl, EntryPoint = "OSSL_PROVIDER_set_default_search_path", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int SetOpenSslModuleDirectory(nint library, string directory);

    /// <summary>Unlike .NET's SHA-256, this links only the hash function into a program, and not all of OpenSSL.</summary>
    public static byte[] Sha256(ReadOnlySpan<byte> content)
    {
        const int WordsOfContext = 28;
        uint* context = stackalloc uint[WordsOfContext];
        byte[] sum = new byte[32];
        BeginSha256(context);
        UpdateSha256(context, content, (nuint)content.Length);
        FinishSha256(sum, context);
        return sum;
    }

    [LibraryImport(OpenSsl, EntryPoint = "SHA256_Init")]
    private static partial void BeginSha256(uint* context);

    [LibraryImport(OpenSsl, EntryPoint = "SHA256_Update")]
    private static partial void UpdateSha256(uint* context, ReadOnlySpan<byte> content, nuint length);

    [LibraryImport(OpenSsl, EntryPoint = "SHA256_Final")]
    private static partial void FinishSha256(Span<byte> sum, uint* context);

    [LibraryImport(OpenSsl, EntryPoint = "BIO_new_mem_buf")]
    internal static partial nint OpenMemoryReader(byte* text, int length);

    [LibraryImport(OpenSsl, EntryPoint = "BIO_vfree")]
    internal static partial void CloseMemoryReader(nint reader);

    [LibraryImport(OpenSsl, EntryPoint = "NCONF_new")]
    internal static partial nint NewOpenSslConfiguration(nint method);

    [LibraryImport(OpenSsl, EntryPoint = "NCONF_load_bio")]
    internal static partial int ReadOpenSslConfiguration(nint configuration, nint reader, out nint errorLine);

    [LibraryImport(OpenSsl, EntryPoint = "CONF_modules_load")]
    internal static partial int ApplyOpenSslConfiguration(nint configuration, nint application, nuint flags);

    [LibraryImport(OpenSsl, EntryPoint = "NCONF_free")]
    internal static partial void FreeOpenSslConfiguration(nint configuration);

    /// <param name="onNew">OpenSSL calls it for each new object of this kind, with the object as its first argument.</param>
    [LibraryImport(OpenSsl, EntryPoint = "CRYPTO_get_ex_new_index")]
    internal static partial int AddOpenSslHook(
        int kind, nint number, nint pointer, delegate* unmanaged<nint, nint, nint, int, nint, nint, void> onNew, nint onCopy, nint onFree);

    [LibraryImport(OpenSsl, EntryPoint = "SSL_CTX_set_ciphersuites", StringMarshalling = StringMarshalling.Utf8)]
    internal static partial int SetTls13Ciphers(nint context, string names);

    [LibraryImport(OpenSsl, EntryPoint = "SSL_CTX_set_client_hello_cb")]
    internal static partial void SetClientHelloCallback(nint context, delegate* unmanaged<nint, nint, nint, int> onHello, nint argument);

    [LibraryImport(OpenSsl, EntryPoint = "SSL_set_num_tickets")]
    internal static partial int SetTicketCount(nint connection, nuint count);

    [LibraryImport(OpenSsl, EntryPoint = "SSL_CTX_get_security_callback")]
    internal static partial delegate* unmanaged<nint, nint, int, int, int, nint, nint, int> GetSecurityCallback(nint context);

    [LibraryImport(OpenSsl, EntryPoint = "SSL_CTX_set_security_callback")]
    internal static partial void SetSecurityCallback(nint context, delegate* unmanaged<nint, nint, int, int, int, nint, nint, int> check);
}
