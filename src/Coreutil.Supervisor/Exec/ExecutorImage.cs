using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Coreutil.Supervisor.Processes;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Supervisor.Exec;

/// <summary>
/// The <see cref="EmbeddedProgram"/> with only unitd: its guard, its supervisor and the <see cref="Executor"/>. All these processes share
/// one copy in memory. A host may forbid that (vm.memfd_noexec), and they then run in the whole binary.
/// </summary>
public static class ExecutorImage
{
    /// <summary>Tells the image the path of the whole binary.</summary>
    public const string ProgramVariable = "UNITD_PROGRAM";

    private const uint CloseOnExecAndAllowSealing = 0x3;
    private const int AddSeals = 1033;
    private const int SealsAgainstAllChanges = 0xF;
    private const int FileSizeLimit = 1;

    /// <summary>True if the link, such as /proc/PID/exe, leads to an image. The link of a process of another user cannot be read.</summary>
    private static bool IsAt(string link) =>
        FileStatus.Of(link) is not null && new FileInfo(link).LinkTarget == $"/memfd:{Executor.Name} (deleted)";

    /// <summary>Repeats this process's command in the image. Returns if there is none, if the host refuses it, or after a stop.</summary>
    internal static void TryEnter(string executable, CancellationToken cancel)
    {
        if (EmbeddedProgram.Read(Executor.Name) is not { } image)
        {
            return;
        }

        string parent = $"/proc/{ProcessIdentity.ParentOf(Environment.ProcessId)}/exe";
        try
        {
            bool isShared = IsAt(parent) && File.ReadAllBytes(parent).AsSpan().SequenceEqual(image);
            using var file = isShared ? File.OpenHandle(parent) : CopyToMemory(image);
            if (file is not null && !cancel.IsCancellationRequested)
            {
                string path = $"/proc/self/fd/{file.DangerousGetHandle()}";
                OwnProcess.Execute(path, Environment.GetCommandLineArgs(), $"{ProgramVariable}={executable}");
            }
        }
        catch (Exception refusal) when (refusal is IOException or UnauthorizedAccessException)
        {
            // The whole binary does the same work.
        }
    }

    /// <summary>The file is sealed, because root executes it.</summary>
    private static SafeFileHandle? CopyToMemory(byte[] image)
    {
        int memory = (ulong)image.Length > LargestFile() ? -1 : LibC.MemoryFile(Executor.Name, CloseOnExecAndAllowSealing);
        if (memory < 0)
        {
            return null;
        }

        using var file = new SafeFileHandle(memory, ownsHandle: true);
        RandomAccess.Write(file, image, fileOffset: 0);
        File.SetUnixFileMode(file, UnixFileMode.UserRead | UnixFileMode.UserExecute);
        return LibC.FileControl(memory, AddSeals, SealsAgainstAllChanges) == 0 ? File.OpenHandle($"/proc/self/fd/{memory}") : null;
    }

    /// <summary>RLIMIT_FSIZE also applies to files in memory. The kernel kills a process that exceeds it.</summary>
    private static unsafe ulong LargestFile()
    {
        ulong* limits = stackalloc ulong[2];
        return LibC.GetLimit(FileSizeLimit, limits) == 0 ? limits[0] : 0;
    }
}
