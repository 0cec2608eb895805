using System.Collections.Immutable;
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
    /// <summary>PATH_MAX of Linux.</summary>
    private const int LongestPath = 4096;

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
            string[] names = [.. applets.Select(applet => applet.Name).Intersect(ProgramLinks.Names)];
            string[] foreign = isForced ? [] : [.. names.Select(name => Path.Combine(directory, name)).Where(path => IsForeign(path, context.ExecutablePath))];
            if (foreign.Length > 0)
            {
                await context.Error.WriteLineAsync(
                    $"{Multicall.ProgramName}: not replaced, because they are not links to this program: {string.Join(' ', foreign)} (--force replaces them)");
                return ExitCode.Failure;
            }

            // The link is relative, and prefers a copy beside it, so that it survives a move into an image.
            string copy = Path.Combine(directory, ProgramLinks.Program);
            bool hasCopy = new FileInfo(copy) is { Exists: true, LinkTarget: null } && IsSameFile(copy, context.ExecutablePath);
            string target = hasCopy ? ProgramLinks.Program : Path.GetRelativePath(RealPath(directory)!, context.ExecutablePath);

            // Skip the program itself if it has one of the names. A link would replace it and point to itself.
            foreach (string path in names.Select(name => Path.Combine(directory, name)).Where(path => !IsProgram(path, context.ExecutablePath)))
            {
                if (isHard)
                {
                    ReplaceByHardLink(path, context.ExecutablePath);
                }
                else
                {
                    ProgramLinks.Replace(path, target);
                }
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
        if (!Path.Exists(path) || ProgramLinks.IsBroken(path))
        {
            return false;
        }

        return Directory.Exists(path) || RealPath(path) is not { } target || !IsSameFile(target, executable);
    }

    /// <summary>
    /// Returns the path with all links resolved, even those in its directories. Returns null if the file does not exist at present, for example because a disk
    /// is not mounted.
    /// </summary>
    private static unsafe string? RealPath(string path)
    {
        byte* resolved = stackalloc byte[LongestPath];
        return Marshal.PtrToStringUTF8(LibC.RealPath(path, resolved));
    }

    /// <summary>True if both paths have the same content. This includes hard links, and avoids a native call for inode numbers.</summary>
    private static bool IsSameFile(string path, string executable) =>
        path == executable || (new FileInfo(path).Length == new FileInfo(executable).Length && File.ReadAllBytes(path).AsSpan().SequenceEqual(File.ReadAllBytes(executable)));

    private static void ReplaceByHardLink(string path, string executable)
    {
        string staged = $"{path}.{Environment.ProcessId}.new";
        if (LibC.Link(executable, staged) != 0)
        {
            throw new IOException($"cannot link {path} to {executable}: {Marshal.GetLastPInvokeErrorMessage()}");
        }

        File.Move(staged, path, overwrite: true);
        // A rename between two hard links of the same file does nothing, so delete the remaining one.
        File.Delete(staged);
    }
}
