using Coreutil.Core.Linux;

namespace Coreutil.Core.ServiceManager;

/// <summary>Identifies the current boot of a machine.</summary>
public static class BootIdentity
{
    /// <summary>
    /// Returns a text that changes with every boot. It includes the start time of the first process, so it also changes when a container restarts. If /proc
    /// hides that process, the text changes only with a boot of the kernel.
    /// </summary>
    public static string Read()
    {
        // Read the fields after the name in parentheses, which may contain any text. The state is field 3, and the start time is field 22.
        string stat = TryRead("/proc/1/stat");
        return $"{TryRead("/proc/sys/kernel/random/boot_id").Trim()}:{stat[(stat.LastIndexOf(')') + 1)..].Split(' ').ElementAtOrDefault(20)}";
    }

    /// <summary>
    /// Returns a text that also changes with a soft reboot, which ends all services but keeps the kernel and the first process
    /// (systemd-soft-reboot.service(8)). Before the first one it equals <see cref="Read()"/>, which earlier releases have stored.
    /// </summary>
    public static string Read(uint softReboots) => softReboots == 0 ? Read() : $"{Read()}:{softReboots}";

    private static string TryRead(string path) => SmallFile.TryReadText(path) ?? "";
}
