using Coreutil.Core.Linux;

namespace Coreutil;

/// <summary>Initialisation that must run before managed code looks up a host, user or group.</summary>
internal static class NativeStart
{
    public static void PinNameServices()
    {
        _ = LibC.ConfigureNameService("hosts", "files dns");
        _ = LibC.ConfigureNameService("passwd", "files");
        _ = LibC.ConfigureNameService("group", "files");
        _ = LibC.ConfigureNameService("initgroups", "files");
    }
}
