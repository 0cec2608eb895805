using System.Reflection;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Supervisor.Exec;

/// <summary>
/// A small native program that contains only the <see cref="Executor"/> and unitd's guard. The published binary carries it as a resource.
/// It starts several times faster than the whole binary and needs less memory, because all types of a program are prepared at its start.
/// </summary>
public static class ExecutorImage
{
    /// <summary>The number of the image's descriptor in a new executor.</summary>
    internal const int Descriptor = Executor.SpecDescriptor + 1;

    private const uint CloseOnExecAndAllowSealing = 0x3;
    private const int AddSeals = 1033;
    private const int SealsAgainstAllChanges = 0xF;
    private const int FileSizeLimit = 1;

    /// <summary>The path under which a new executor finds the image.</summary>
    internal static string Path => $"/proc/self/fd/{Descriptor}";

    /// <summary>Closes the descriptor from which this process was executed.</summary>
    public static void CloseInherited() => LibC.Close(Descriptor);

    /// <summary>True if the link, such as /proc/PID/exe, leads to an image. The link of a process of another user cannot be read.</summary>
    internal static bool IsAt(string link) =>
        FileStatus.Of(link) is not null && new FileInfo(link).LinkTarget == $"/memfd:{Executor.Name} (deleted)";

    /// <summary>
    /// Copies the image into a file in memory, and returns its descriptor. The file is sealed, because root executes it. Returns null in a managed build, and
    /// if the host refuses the file.
    /// </summary>
    internal static int? TryOpen()
    {
        using var image = Assembly.GetEntryAssembly()?.GetManifestResourceStream(Executor.Name);
        int memory = image is null || (ulong)image.Length > LargestFile() ? -1 : LibC.MemoryFile(Executor.Name, CloseOnExecAndAllowSealing);
        if (memory < 0)
        {
            return null;
        }

        using var file = new FileStream(new SafeFileHandle(memory, ownsHandle: true), FileAccess.Write, bufferSize: 0);
        try
        {
            image!.CopyTo(file);
            File.SetUnixFileMode(file.SafeFileHandle, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        }
        catch (Exception refusal) when (refusal is IOException or UnauthorizedAccessException)
        {
            return null;
        }

        // The descriptor must lie above the numbers that posix_spawn overwrites in the new process.
        int kept = LibC.FileControl(memory, AddSeals, SealsAgainstAllChanges) == 0 ? LibC.FileControl(memory, LibC.DuplicateCloseOnExec, Descriptor + 1) : -1;
        return kept < 0 ? null : kept;
    }

    /// <summary>RLIMIT_FSIZE also applies to files in memory. The kernel kills a process that exceeds it.</summary>
    private static unsafe ulong LargestFile()
    {
        ulong* limits = stackalloc ulong[2];
        return LibC.GetLimit(FileSizeLimit, limits) == 0 ? limits[0] : 0;
    }
}
