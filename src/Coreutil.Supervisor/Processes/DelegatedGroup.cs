using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Processes;

/// <summary>Finds the cgroup that systemd has handed to the service of unitd (Delegate= in systemd.resource-control(5)).</summary>
internal static class DelegatedGroup
{
    /// <summary>The beginning of the line for cgroup v2 in /proc/PID/cgroup.</summary>
    private const string Unified = "0::";

    /// <summary>Returns the directory of the group in this hierarchy, or null.</summary>
    public static string? Find(string hierarchy)
    {
        string[] lines = ControlGroupRoot.MembershipOf(Environment.ProcessId)?.Split('\n') ?? [];
        if (lines.FirstOrDefault(line => line.StartsWith(Unified, StringComparison.Ordinal)) is not { } membership)
        {
            return null;
        }

        // The path fits the mount only if both belong to the same cgroup namespace.
        string own = hierarchy + membership[Unified.Length..].TrimEnd('/');
        if (own.Contains("/..", StringComparison.Ordinal) || !new TopGroup(own).ContainsThisProcess)
        {
            return null;
        }

        if (IsDelegated(own))
        {
            return own;
        }

        // DelegateSubgroup= or an earlier unitd has put this process one level down. A group with init.scope belongs to another systemd.
        string parent = Path.GetDirectoryName(own)!;
        return IsDelegated(parent) && !Directory.Exists(Path.Combine(parent, "init.scope")) ? parent : null;
    }

    /// <summary>systemd sets this attribute since version 251.</summary>
    private static bool IsDelegated(string group) => LibC.GetAttribute(group, "user.delegate", out byte value, 1) == 1 && value == '1';
}
