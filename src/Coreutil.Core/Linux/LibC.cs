using System.Runtime.InteropServices;

namespace Coreutil.Core.Linux;

/// <summary>The calls into libc, for all assemblies. The constants are those of Linux on x86-64.</summary>
public static partial class LibC
{
    public const int NoSuchProcess = 3;
    public const int Interrupted = 4;
    public const int NoChild = 10;
    public const long SignalActionCall = 13;
    public const long SocketCall = 41;
    public const long SetUserCall = 117;
    public const long UnshareCall = 272;
    public const long PidOpenCall = 434;
    public const long CloseRangeCall = 436;

    [LibraryImport("libc", EntryPoint = "syscall", SetLastError = true)]
    public static partial nint SystemCall(nint number, nint first, nint second, nint third, nint fourth);

    /// <summary>Replaces a line of nsswitch.conf for this process.</summary>
    [LibraryImport("libc", EntryPoint = "__nss_configure_lookup", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int ConfigureNameService(string database, string services);
}
