namespace Coreutil.Core.Linux;

/// <summary>
/// Makes the kernel kill applications before our daemons, which are often larger than each single worker of a greedy unit. The adjustment
/// counts in thousandths of the memory, and children inherit it (proc_pid_oom_score_adj(5)).
/// </summary>
public static class OomScore
{
    /// <summary>The packaged units have it too. At -1000 not even a leak of our own could be killed.</summary>
    public const int OfPlatform = -900;

    private const int Lead = 500;
    private const int Highest = 1000;

    /// <summary>The score that puts fleet's units ahead of this process. Null if that is protected, so that their default does.</summary>
    public static int? Raised => Of(Environment.ProcessId) is >= 0 and var own ? Math.Min(own + Lead, Highest) : null;

    public static int Of(int pid) => (int)(KernelTable.ParseNumber(SmallFile.TryReadText(PathOf(pid))) ?? 0);

    /// <summary>Returns the score for a unit of this process, or null if it may inherit it.</summary>
    public static int? OfUnit(bool isOfFleet)
    {
        if (Raised is not { } raised)
        {
            return 0;
        }

        return isOfFleet ? raised : null;
    }

    /// <summary>Lowers the score of this process, unless an administrator has chosen one. That needs CAP_SYS_RESOURCE.</summary>
    public static void Protect()
    {
        if (Of(Environment.ProcessId) == 0)
        {
            TrySet(Environment.ProcessId, OfPlatform);
        }
    }

    /// <summary>Takes our protection from a child that runs a user's command.</summary>
    public static void Release(int pid)
    {
        if (Of(pid) == OfPlatform)
        {
            TrySet(pid, 0);
        }
    }

    public static void TrySet(int pid, int score)
    {
        try
        {
            File.WriteAllText(PathOf(pid), $"{score}");
        }
        catch (Exception refused) when (refused is IOException or UnauthorizedAccessException)
        {
            // The process has ended, or this one lacks the right, as in most containers.
        }
    }

    private static string PathOf(int pid) => $"/proc/{pid}/oom_score_adj";
}
