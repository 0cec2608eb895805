namespace Coreutil.Core.Linux;

/// <summary>The threads of this process, as the kernel sees them.</summary>
internal static class OwnThreads
{
    /// <summary>True if a thread is in the state "disk sleep" (proc_pid_stat(5)), which not even SIGKILL ends.</summary>
    public static bool AnyWaitsForDisk() => AnyWaitsForDisk("/proc/self/task");

    internal static bool AnyWaitsForDisk(string tasks)
    {
        try
        {
            return Directory.EnumerateDirectories(tasks).Any(WaitsForDisk);
        }
        catch (IOException)
        {
            // The process has no free descriptor, or no /proc.
            return false;
        }
    }

    /// <summary>The state follows the name in parentheses, which may contain any text.</summary>
    private static bool WaitsForDisk(string task)
    {
        string stat = SmallFile.TryReadText(Path.Combine(task, "stat")) ?? "";
        return stat.AsSpan(stat.LastIndexOf(')') + 1).StartsWith(" D ");
    }
}
