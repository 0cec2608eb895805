using System.Runtime.InteropServices;
using Coreutil.Core.Files;
using Coreutil.Core.Linux;
using Microsoft.Win32.SafeHandles;

namespace Coreutil.Cluster;

/// <summary>Copies and moves files that only their owner may read, so that the result outlasts a loss of power.</summary>
internal static class PrivateFiles
{
    public const UnixFileMode FileMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
    public const UnixFileMode DirectoryMode = FileMode | UnixFileMode.UserExecute;

    /// <summary>Returns the sorted paths of all files below a directory, relative to it.</summary>
    public static string[] List(string directory) => Directory.Exists(directory)
        ? [.. Directory.EnumerateFiles(directory, "*", SearchOption.AllDirectories)
            .Select(path => Path.GetRelativePath(directory, path)).Order(StringComparer.Ordinal)]
        : [];

    public static void CopyFile(string source, string target)
    {
        Directory.CreateDirectory(Path.GetDirectoryName(target)!, DirectoryMode);
        AtomicFile.Write(target, File.ReadAllBytes(source));
    }

    public static void CopyAll(string source, string target)
    {
        foreach (string name in List(source))
        {
            CopyFile(Path.Combine(source, name), Path.Combine(target, name));
        }
    }

    /// <summary>Takes all rights from other users, and waits until the names in the directory and below it are on the disk.</summary>
    public static void Seal(string directory)
    {
        Array.ForEach(Directory.GetFiles(directory), file => File.SetUnixFileMode(file, FileMode));
        Array.ForEach(Directory.GetDirectories(directory), Seal);
        File.SetUnixFileMode(directory, DirectoryMode);
        SyncNames(directory);
    }

    public static void Move(string directory, string target)
    {
        Directory.Move(directory, target);
        SyncNames(Path.GetDirectoryName(target)!);
    }

    public static void SyncNames(string directory)
    {
        int descriptor = LibC.Open(directory, LibC.OpenRead | LibC.OpenCloseOnExec, 0);
        using var handle = descriptor < 0 ? null : new SafeFileHandle(descriptor, ownsHandle: true);
        if (handle is null || LibC.SyncAll(handle) != 0)
        {
            throw new IOException($"cannot write {directory} to the disk: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }
}
