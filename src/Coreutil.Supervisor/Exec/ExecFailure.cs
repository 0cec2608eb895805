using System.Runtime.InteropServices;
using Coreutil.Core.Linux;

namespace Coreutil.Supervisor.Exec;

/// <summary>
/// Explains why execve(2) refused a command, and names what is missing. The kernel reports "No such file" even if the file exists and only its interpreter is
/// missing.
/// </summary>
internal static class ExecFailure
{
    private const int NoEntry = 2;
    private const int NoFormat = 8;
    private const int NoAccess = 13;
    private const int LongestFirstLine = 256;
    private const UnixFileMode Executable = UnixFileMode.UserExecute | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;

    public static string Explain(string path, int error)
    {
        string cause = (error, File.Exists(path)) switch
        {
            (NoEntry, false) => "no such file",
            (NoEntry, true) when InterpreterOf(path) is { } interpreter => $"its interpreter {interpreter} does not exist",
            (NoEntry, true) => "this host has no loader for it",
            (NoFormat, _) => "it is no program, and no script that begins with #!",
            (NoAccess, true) when (File.GetUnixFileMode(path) & Executable) == 0 => "the file is not executable",
            _ => Marshal.GetPInvokeErrorMessage(error),
        };
        return $"cannot execute {path}: {cause}";
    }

    private static string? InterpreterOf(string path) => SmallFile.TryReadText(path, LongestFirstLine) is { } text && text.StartsWith("#!", StringComparison.Ordinal)
        ? text[2..].Split('\n')[0].Split(' ', StringSplitOptions.RemoveEmptyEntries).FirstOrDefault()
        : null;
}
