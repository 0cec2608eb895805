using Coreutil.Core.Linux;
using Coreutil.Core.Tls;

namespace Coreutil.Core.CommandLine;

/// <summary>Keeps the linked glibc and OpenSSL from loading modules of the host, which are made for other versions of them.</summary>
public static class NativeStart
{
    // OPENSSL_INIT_NO_LOAD_CONFIG and OPENSSL_INIT_NO_ATEXIT. Other threads can still use OpenSSL while the process ends.
    private const ulong NoConfiguration = 0x80;
    private const ulong NoCleanUp = 0x80000;

    /// <summary>
    /// Must run before the first use of cryptography, because the first initialisation of OpenSSL wins. It changes no environment
    /// variable, so child processes get their environment as it is.
    /// </summary>
    public static void IsolateOpenSsl()
    {
        _ = LibC.InitializeOpenSsl(NoConfiguration | NoCleanUp, settings: 0);

        // .NET asks for the module "legacy" even without a configuration. This directory takes precedence over OPENSSL_MODULES.
        _ = LibC.SetOpenSslModuleDirectory(library: 0, "/dev/null");
        KeyExchangeGroups.Pin();
    }

    /// <summary>Must run before managed code looks up a host, user or group.</summary>
    public static void PinNameServices()
    {
        _ = LibC.ConfigureNameService("hosts", "files dns");
        _ = LibC.ConfigureNameService("passwd", "files");
        _ = LibC.ConfigureNameService("group", "files");
        _ = LibC.ConfigureNameService("initgroups", "files");
    }
}
