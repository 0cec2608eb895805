using System.Globalization;
using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Processes;

/// <summary>A process with its start time, so that it cannot be mistaken for a later one with the same number.</summary>
public readonly record struct ProcessIdentity(int Pid, ulong StartTime)
{
    /// <summary>Reads field 22 of /proc/PID/stat. Returns null if the process is gone, or if it is dead and not reaped yet.</summary>
    public static ProcessIdentity? TryRead(int pid, bool isDeadToo = false) =>
        ReadFields(pid) is { } fields && (isDeadToo || fields[0] is not ("Z" or "X")) ? new(pid, ulong.Parse(fields[19], CultureInfo.InvariantCulture)) : null;

    /// <summary>Returns null if the process is gone, or if it is dead and not reaped yet.</summary>
    public static int? ParentOf(int pid) =>
        ReadFields(pid) is { } fields && fields[0] is not ("Z" or "X") ? int.Parse(fields[1], CultureInfo.InvariantCulture) : null;

    /// <summary>Returns the parent and the session. Returns null in the same cases.</summary>
    public static (int Parent, int Session)? ReadFamily(int pid) => ReadFields(pid) is { } fields && fields[0] is not ("Z" or "X")
        ? (int.Parse(fields[1], CultureInfo.InvariantCulture), int.Parse(fields[3], CultureInfo.InvariantCulture))
        : null;

    /// <summary>Returns null if the process has no memory (field 23), because it is ending or is a thread of the kernel.</summary>
    internal static ProcessImage? ReadImage(int pid) =>
        ReadFields(pid) is { Length: > 48 } fields && fields[20] != "0" ? new(fields[23], fields[47], fields[48]) : null;

    /// <summary>
    /// Returns the fields from the third on. The second one is the command in parentheses and may contain anything, so the last parenthesis is searched.
    /// </summary>
    private static string[]? ReadFields(int pid) => SmallFile.TryReadText($"/proc/{pid}/stat") is { } stat ? stat[(stat.LastIndexOf(')') + 2)..].Split(' ') : null;

    public bool IsAlive => TryRead(Pid) == this;

    /// <summary>Returns the name of the command as ps shows it.</summary>
    public static string NameOf(int pid) => SmallFile.TryReadText($"/proc/{pid}/comm")?.TrimEnd('\n') ?? "";
}
