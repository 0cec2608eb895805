using Coreutil.Core.Linux;
using Coreutil.Etcd.Server.Settings;

namespace Coreutil.Etcd.Server.Auth;

/// <summary>Derives a caller from the cgroup of its process.</summary>
internal static class ProcessPlace
{
    private const string UnitdPrefix = "unitd-";

    /// <param name="group">The caller's cgroup, or null if that is unknown.</param>
    /// <param name="own">The cgroup of this daemon. What both share says nothing, because the whole machine may be a container.</param>
    /// <param name="user">Null if /etc/passwd lacks the user.</param>
    public static LocalCaller Describe(string? group, string own, UserEntry? user, bool isAdministrator)
    {
        string[] path = group?.Split('/') ?? [];
        string[] names = path[path.AsSpan().CommonPrefixLength(own.Split('/'))..];

        // Root of a container cannot open the sockets of the machine's root.
        if (isAdministrator && !names.Any(IsContainer))
        {
            return new(CallerKind.Administrator);
        }

        // The topmost name counts, because a unit may make any groups below its own.
        string? top = Array.Find(names, name => !HoldsUnits(name));
        if (top is null)
        {
            return user is null ? new(CallerKind.Unknown) : new(CallerKind.User, user.Name, user.Id);
        }

        if (IsContainer(top))
        {
            return new(CallerKind.HostContainer);
        }

        // systemd puts an underscore before a name that could be a file of the kernel, such as cpu.service.
        bool isEscaped = top.StartsWith('_') && !names[0].StartsWith(UnitdPrefix, StringComparison.Ordinal);
        return new(CallerKind.Unit, isEscaped ? top[1..] : top);
    }

    private static bool HoldsUnits(string name) =>
        name.EndsWith(".slice", StringComparison.Ordinal) || (name.StartsWith(UnitdPrefix, StringComparison.Ordinal) && !IsUnit(name));

    private static bool IsContainer(string name) =>
        !IsUnit(name) && (name.Split('-')[0] == "docker" || name.StartsWith("libpod", StringComparison.Ordinal));

    /// <summary>True for the kinds of units that fleet loads. Docker and Podman make scopes, or groups without a suffix.</summary>
    private static bool IsUnit(string name) => Path.GetExtension(name) is not ("" or ".scope");
}
