using System.Runtime.InteropServices;

namespace Coreutil.Core.Linux;

/// <summary>The calls into libc, for all assemblies. Constants that depend on the architecture are in <see cref="Abi"/>.</summary>
public static partial class LibC
{
    public const int Interrupted = 4;
    public const int NoChild = 10;
    public const int TryAgain = 11;
    public const int BrokenPipe = 32;
    public const long PidOpenCall = 434;
    public const long CloseRangeCall = 436;

    [LibraryImport("libc", EntryPoint = "syscall", SetLastError = true)]
    public static partial nint SystemCall(nint number, nint first, nint second, nint third, nint fourth);

    /// <summary>Replaces a line of nsswitch.conf for this process.</summary>
    [LibraryImport("libc", EntryPoint = "__nss_configure_lookup", StringMarshalling = StringMarshalling.Utf8)]
    public static partial int ConfigureNameService(string database, string services);
}
