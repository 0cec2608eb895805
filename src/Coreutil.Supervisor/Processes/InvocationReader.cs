using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Processes;

/// <summary>
/// Reads INVOCATION_ID from the environment of a process. During an exec, /proc/PID/environ is empty or ends early, and a daemon is often
/// in an exec when its parent ends. So a missing variable counts only if the process ran the same program before and after the reading.
/// </summary>
internal sealed class InvocationReader
{
    private const string Variable = "INVOCATION_ID=";

    /// <summary>An exec takes less than a millisecond, but a busy host may not run the process for much longer.</summary>
    private static readonly TimeSpan _execTimeout = TimeSpan.FromSeconds(1);

    /// <summary>Processes whose exec did not end in time, for example on a dead file system. Each delays the supervisor once.</summary>
    private readonly HashSet<int> _stuck = [];

    /// <summary>Returns null if the process has no such variable, or if its environment cannot be read.</summary>
    public string? Read(int pid)
    {
        string? invocation = Find(ReadEnvironment(pid));
        if (invocation is not null || _stuck.Contains(pid))
        {
            return invocation;
        }

        if (!SpinWait.SpinUntil(() => TryReadOutsideExec(pid, out invocation), _execTimeout))
        {
            _stuck.Add(pid);
        }

        return invocation;
    }

    /// <summary>Forgets the processes that have ended, because the kernel reuses their numbers.</summary>
    public void ForgetAllBut(IEnumerable<int> processes) => _stuck.IntersectWith(processes);

    private static bool TryReadOutsideExec(int pid, out string? invocation)
    {
        var before = ProcessIdentity.ReadImage(pid);
        string? environment = ReadEnvironment(pid);
        invocation = Find(environment);
        if (invocation is not null || environment is null || before is not { } image)
        {
            return true;
        }

        bool isKnownToBeEmpty = image.IsLoaded && image.EnvironmentStart == image.EnvironmentEnd;
        return (environment.Length > 0 || isKnownToBeEmpty) && ProcessIdentity.ReadImage(pid) == image;
    }

    private static string? ReadEnvironment(int pid) => SmallFile.TryReadText($"/proc/{pid}/environ");

    /// <summary>Returns the value of the variable. A value that no null character ends was cut off.</summary>
    private static string? Find(string? environment)
    {
        var variables = (environment ?? "").Split('\0').SkipLast(1);
        return variables.FirstOrDefault(variable => variable.StartsWith(Variable, StringComparison.Ordinal))?[Variable.Length..];
    }
}
