using System.Globalization;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Machine;
using Coreutil.Supervisor.Processes;

namespace Coreutil.Supervisor.Units;

/// <summary>Finds the main process of a Type=forking service.</summary>
/// <param name="group">The service's processes.</param>
/// <param name="otherOwner">Returns the name of the other unit that has this process as its main or control process. Null if there is none.</param>
internal sealed class DaemonSearch(ProcessGroup group, Func<int, string?> otherOwner)
{
    private const int LongestNumber = 32;

    /// <summary>Finds the process that the PID file names. Without a PID file, finds the only process that is left, or none if there are several.</summary>
    /// <returns>The process, or the reason why the process in the PID file is rejected, in systemd's words.</returns>
    public (int? Pid, string? Refusal) Find(ServiceSettings settings, int? control)
    {
        if (settings.Type != ServiceType.Forking)
        {
            return default;
        }

        if (settings.PidFile is { } file)
        {
            return TryRead(file) is var (named, isRoots) && named != control && ProcessIdentity.TryRead(named) is not null
                ? WhyNot(named, isRoots) is { } refusal ? (null, refusal) : (named, null)
                : default;
        }

        if (!settings.GuessesMain)
        {
            return default;
        }

        // A child of the daemon cannot be the daemon. The guard is the parent of a daemon that started while no unitd ran.
        int[] supervisors = ProcessTable.Supervisors;
        int[] left = [.. group.ReadProcesses().Where(pid => pid != control && ProcessIdentity.ParentOf(pid) is { } parent && supervisors.Contains(parent))];
        return (left is [var only] ? only : null, null);
    }

    /// <summary>
    /// Returns why the process in the PID file is rejected. Null if it is accepted. The main process is killed when the service stops, so an unprivileged
    /// service must not name a foreign process. The kernel may also have given an old number to another process.
    /// </summary>
    private string? WhyNot(int pid, bool isRoots) =>
        group.ReadProcesses().Contains(pid) ? null
        : !isRoots ? string.Create(CultureInfo.InvariantCulture, $"New main PID {pid} does not belong to service, and PID file is not owned by root. Refusing.")
        : otherOwner(pid) is { } other ? string.Create(CultureInfo.InvariantCulture, $"New main PID {pid} belongs to {other}. Refusing.")
        : ProcessTable.Supervisors.Contains(pid) ? "New main PID is the supervisor's. Refusing."
        : null;

    private static (int Pid, bool IsRoots)? TryRead(string path)
    {
        try
        {
            using var file = HeldPath.Open(path);
            return SmallFile.TryReadText(file.Path, LongestNumber) is { } text && int.TryParse(text.Trim(), NumberStyles.None, CultureInfo.InvariantCulture, out int pid) && pid > 1
                ? (pid, file.IsOurs && !file.IsShared)
                : null;
        }
        catch (IOException)
        {
            return null;
        }
    }
}
