using System.ComponentModel;
using Coreutil.Core.Linux;
using Coreutil.Core.Portable;

namespace Coreutil.Core.Files;

/// <summary>Finds the host's programs. .NET would also search the current directory, where another user may have left one.</summary>
public static class ProgramPath
{
    private const int NoSuchFile = 2;
    private const UnixFileMode Executable = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    /// <exception cref="Win32Exception">The program is missing. The start of a process reports this with the same type.</exception>
    public static string Find(string name) => TryFind(name) ?? throw new Win32Exception(NoSuchFile);

    public static string? TryFind(string name) =>
        TryFindIn(ListDirectories(Environment.GetEnvironmentVariable("PATH"), Environment.ProcessPath), name);

    /// <summary>A name with a slash is a path already.</summary>
    public static string? TryFindIn(IEnumerable<string> directories, string name) => name.Contains('/', StringComparison.Ordinal)
        ? name
        : directories.Select(directory => Path.Combine(directory, name)).FirstOrDefault(IsExecutable);

    private static bool IsExecutable(string path) => File.Exists(path) && (File.GetUnixFileMode(path) & Executable) != 0;

    /// <summary>With a read-only /usr, programs are in /opt/bin, which a service's PATH lacks. cron's PATH lacks /usr/sbin.</summary>
    internal static IEnumerable<string> ListDirectories(string? path, string? ownProgram)
    {
        string[] further = [Path.GetDirectoryName(ownProgram) ?? "", "/opt/bin", "/usr/sbin"];
        var named = (path ?? "/usr/sbin:/usr/bin:/sbin:/bin").Split(':').Where(directory => directory.StartsWith('/'));
        return ClientBuild.IsOn ? named : named.Concat(further.Where(IsTrusted));
    }

    /// <summary>Nobody has chosen such a directory, so no other user than root may be able to put a program there.</summary>
    internal static bool IsTrusted(string directory)
    {
        using var held = HeldPath.TryOpenWithin(root: null, directory);
        return held is { IsOurs: true } && ((UnixFileMode)held.Mode & (UnixFileMode.GroupWrite | UnixFileMode.OtherWrite)) == 0;
    }
}
