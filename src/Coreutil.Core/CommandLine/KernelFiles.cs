using Coreutil.Core.Portable;

namespace Coreutil.Core.CommandLine;

/// <summary>
/// The files of the kernel that a bare root directory lacks. The runtime and its libraries need them in many places, and their errors do
/// not name them.
/// </summary>
public static class KernelFiles
{
    /// <summary>Returns a sentence that names what is missing, or null.</summary>
    public static string? DescribeMissing()
    {
        if (ClientBuild.IsOn)
        {
            return null;
        }

        string[] devices = Array.FindAll(["/dev/null", "/dev/urandom"], device => !File.Exists(device));
        string[] names = Directory.Exists("/proc/self") ? devices : ["/proc", .. devices];
        string[] mounts = [.. names.Select(name => name == "/proc" ? "proc on /proc" : "a devtmpfs on /dev").Distinct()];
        return names.Length == 0
            ? null
            : $"the cause may be that this system lacks {string.Join(" and ", names)}: mount {string.Join(", and ", mounts)}";
    }
}
