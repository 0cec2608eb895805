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

        string? lack = (Directory.Exists("/proc/self"), File.Exists("/dev/null")) switch
        {
            (false, false) => "/proc and /dev/null: mount proc on /proc, and a devtmpfs on /dev",
            (false, true) => "/proc: mount proc on /proc",
            (true, false) => "/dev/null: mount a devtmpfs on /dev",
            _ => null,
        };
        return lack is null ? null : $"the cause may be that this system lacks {lack}";
    }
}
