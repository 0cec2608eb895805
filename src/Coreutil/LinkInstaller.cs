using System.Collections.Immutable;
using System.Globalization;
using System.Runtime.InteropServices;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;

namespace Coreutil;

/// <summary>
/// Implements <c>coreutil --install DIR</c>. It creates links with the names of the upstream programs, and does not replace files that are not links to this
/// program.
/// </summary>
internal static class LinkInstaller
{
    public static async Task<int> RunAsync(ImmutableArray<Applet> applets, AppletContext context, string[] arguments)
    {
        bool isHard = arguments.Contains("--hard");
        bool isForced = arguments.Contains("--force");
        string[] words = [.. arguments.Where(argument => argument is not ("--hard" or "--force"))];
        if (words is not [var directory] || directory.StartsWith('-'))
        {
            await context.Error.WriteLineAsync($"{Multicall.ProgramName}: --install takes one directory, and may take --hard and --force");
            return ExitCode.Usage;
        }

        try
        {
            Directory.CreateDirectory(directory);
            string[] names = [.. applets.Where(applet => applet.IsInstalled).Select(applet => applet.Name)];
            string[] foreign = isForced ? [] : [.. names.Select(name => Path.Combine(directory, name)).Where(path => IsForeign(path, context.ExecutablePath))];
            if (foreign.Length > 0)
            {
                await context.Error.WriteLineAsync(
                    $"{Multicall.ProgramName}: not replaced, because they are not links to this program: {string.Join(' ', foreign)} (--force replaces them)");
                return ExitCode.Failure;
            }

            // Skip the program itself if it has one of the names. A link would replace it and point to itself.
            foreach (string path in names.Select(name => Path.Combine(directory, name)).Where(path => !IsProgram(path, context.ExecutablePath)))
            {
                Replace(path, context.ExecutablePath, isHard);
            }

            return ExitCode.Success;
        }
        catch (Exception failure) when (failure is IOException or UnauthorizedAccessException)
        {
            await context.Error.WriteLineAsync($"{Multicall.ProgramName}: {failure.Reason()}");
            return ExitCode.Failure;
        }
    }

    private static bool IsProgram(string path, string executable) => new FileInfo(path).LinkTarget is null && RealPath(path) == executable;

    private static bool IsForeign(string path, string executable)
    {
        var file = new FileInfo(path);
        return file.LinkTarget is not null
            ? RealPath(path) is not { } target || !IsSameFile(target, executable)
            : Directory.Exists(path) || (file.Exists && !IsSameFile(path, executable));
    }

    /// <summary>
    /// Returns the path with all links resolved, even those in its directories. Returns null if the file does not exist at present, for example because a disk
    /// is not mounted.
    /// </summary>
    private static string? RealPath(string path)
    {
        try
        {
            using var file = File.OpenHandle(path);
            return new FileInfo(string.Create(CultureInfo.InvariantCulture, $"/proc/self/fd/{file.DangerousGetHandle()}")).LinkTarget;
        }
        catch (Exception absent) when (absent is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>True if both paths have the same content. This includes hard links, and avoids a native call for inode numbers.</summary>
    private static bool IsSameFile(string path, string executable) =>
        path == executable || (new FileInfo(path).Length == new FileInfo(executable).Length && File.ReadAllBytes(path).AsSpan().SequenceEqual(File.ReadAllBytes(executable)));

    private static void Replace(string path, string executable, bool isHard)
    {
        string staged = $"{path}.{Environment.ProcessId}.new";
        if (isHard)
        {
            if (LibC.Link(executable, staged) != 0)
            {
                throw new IOException($"cannot link {path} to {executable}: {Marshal.GetLastPInvokeErrorMessage()}");
            }
        }
        else
        {
            File.CreateSymbolicLink(staged, executable);
        }

        File.Move(staged, path, overwrite: true);
        // A rename between two hard links of the same file does nothing, so delete the remaining one.
        File.Delete(staged);
    }
}
